### Error pages.

console-errors-title = The request failed
console-errors-not-found = Not found
console-errors-no-page = There is no such page.
console-errors-hint-correct = Nothing was changed. Go back, correct the input and submit it again.
console-errors-hint-retry = Reload the page in a moment. A form takes effect only once, however often it is submitted.
console-errors-hint-check-outcome = The operation may have taken effect in whole or in part. Check this before you enter it again.
console-errors-hint-save-texts-again = The account or the payment was accepted, but its texts were not saved. Do not enter it again: reload this page to save them.
console-errors-hint-check-address = Check the address or the number.
console-errors-hint-reload = Go back, reload the page and submit the form again.
console-errors-hint-grants = This requires a role that you do not have. A security officer can grant it.
console-errors-awaiting-approval-title = Awaiting approval
console-errors-awaiting-approval = Nothing has been executed yet. Another user must approve it:
console-errors-proposal = proposal
console-errors-foreign-form = This form was not submitted from a page that you opened in this console.
console-errors-cursor = This page of the list has expired. Start again from the first page.
console-errors-ledger-unavailable = The ledger is currently not responding.
console-errors-shutting-down = This node is shutting down. Use another node.
console-errors-no-id = The form has no id, so it could be executed twice. Reload the page.
console-errors-stale-form = This page was loaded before the node last started, so it is unknown whether the form was already submitted.
console-errors-expired-form = This page was loaded more than an hour ago, so it is unknown whether the form was already submitted.
console-errors-edited-form = This form was already submitted with different input, so the new input was not applied.
console-errors-customer-conflict = The customer's record does not allow this change. It may have been changed or erased since this page was loaded.
console-errors-rejected-with-status = Rejected by the ledger: { $status }.
console-errors-detail = Technical detail
console-errors-outcome-unknown = The outcome is not known yet
console-errors-invalid-input = This input is not valid.
