### The work list, contact notes and promises to pay.

console-collections-title = Collections
console-collections-overdue = Overdue
console-collections-falling-due = Falling due
console-collections-open-work-list = Open the work list
console-collections-all = All
console-collections-officer = Loan officer
console-collections-branch = Branch
console-collections-borrower = Borrower
console-collections-days-ahead = Days ahead
console-collections-sort-by = Sort by
console-collections-follow-up = Follow-up
console-collections-none-match = No loans match this selection.
console-collections-matching-loans = Matching loans: { $loans }

## Reminders.

console-collections-select = Select { $name }
console-collections-select-loans = Select 1 to { $loans_max } loans.
console-collections-remind-selected = Send reminders to the selected borrowers
console-collections-reminded = Reminders recorded: { $loans }. Each reminded loan links to its letter.
console-collections-not-reminded = Loans skipped: { $loans }. { $reason }
console-collections-reminded-on = Reminder of { $day }
console-collections-print-letters = Print the letters of the loans just reminded (PDF)
console-collections-last-reminder = Last reminder

## The case of one loan.

console-collections-case-of = Collection case for loan { $loan }
console-collections-open-case = Collection case
console-collections-open-loan = Open the loan
console-collections-notes = Contact notes
console-collections-note = Note
console-collections-add-note = Add a contact note
console-collections-note-help = Notes are personal data. They are erased together with the customer's details.
console-collections-note-missing = Enter a note of up to 1,800 bytes, or about 600 Chinese characters.
console-collections-note-added = Contact note added.
console-collections-promises = Promises to pay
console-collections-record-promise = Record a promise to pay
console-collections-promise-help = Day-end marks the promise as kept or broken. A new promise replaces an open one.
console-collections-promise-recorded = Recorded a promise to pay { $amount } by { $day }.
console-collections-promised-on = Promised on
console-collections-pay-by = Pay by
console-collections-promise-open = promise pending
console-collections-promise-kept = promise kept
console-collections-promise-broken = promise broken
console-collections-promise-replaced = promise replaced
console-collections-assign = Assign the loan
console-collections-assigned = The assignment is saved.
console-collections-suspense = Suspense
console-collections-suspense-help = Received money that belongs to no loan yet. Assigning it repays the loan as of the day of receipt.
console-collections-suggested-loans = Suggested loans
console-collections-assign-receipt = Assign
console-collections-return-receipt = Return to the sender
console-collections-receipt-assigned = Booked the receipt to loan { $loan }.
console-collections-receipt-returned = Returned the receipt.
console-collections-not-in-suspense = This receipt has already been assigned or returned.
