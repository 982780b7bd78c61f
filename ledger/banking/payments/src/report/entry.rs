//! An entry of a statement or a notification (`Ntry`), with what its payer wrote.
//!
//! Ids that a party gave to its own bank (message, block, instruction) are told to that party alone; the id from end to end,
//! names, accounts and remittance text go to both.

use crate::figure::print_id;
use crate::ids;
use crate::iso::print::Print;
use crate::texts::Written;
use fen_ledger::{AccountId, BusinessDate, StatementLine, loan_posting};
use fen_terms::Day;
use std::io::{self, Write};

/// Writes an entry; `written` is what its payer wrote, where that lies here.
pub(super) fn entry<W: Write>(
    print: &mut Print<W>,
    line: &StatementLine,
    (is_credit, amount, ledger): (bool, u128, u32),
    written: Option<&Written>,
) -> io::Result<()> {
    let transfer = &line.transfer;
    let id = print_id(transfer.id.get());
    let direction = if is_credit { "CRDT" } else { "DBIT" };
    print.open("Ntry")?;
    print.text("NtryRef", &line.number.to_string())?;
    print.amount("Amt", amount, ledger)?;
    print.text("CdtDbtInd", direction)?;
    if loan_posting(transfer) == Some("reversed") || ids::takes_back(transfer) {
        print.text("RvslInd", "true")?;
    }
    print.nested(&["Sts", "Cd"], "BOOK")?;
    print.nested(&["BookgDt", "Dt"], &day(line.booked_on))?;
    print.nested(&["ValDt", "Dt"], &day(line.value_on))?;
    print.text("AcctSvcrRef", &id)?;
    print.nested(&["BkTxCd", "Prtry", "Cd"], &transfer.code.to_string())?;
    print.open("NtryDtls")?;
    print.open("TxDtls")?;
    references(print, &id, is_credit, written)?;
    print.amount("Amt", amount, ledger)?;
    print.text("CdtDbtInd", direction)?;
    parties(print, line, is_credit, written)?;
    if let Some(written) = written {
        remittance(print, written)?;
    }
    print.close()?;
    print.close()?;
    print.close()
}

fn references<W: Write>(
    print: &mut Print<W>,
    id: &str,
    is_credit: bool,
    written: Option<&Written>,
) -> io::Result<()> {
    print.open("Refs")?;
    if let Some(written) = written {
        if written.is_collection == is_credit {
            print.maybe("PmtInfId", &written.block_id)?;
            print.maybe("InstrId", &written.instruction_id)?;
        }
        print.maybe("EndToEndId", &written.end_to_end_id)?;
    }
    print.text("TxId", id)?;
    print.close()
}

/// The other side of the entry.
fn parties<W: Write>(
    print: &mut Print<W>,
    line: &StatementLine,
    is_credit: bool,
    written: Option<&Written>,
) -> io::Result<()> {
    let texts = written.map(|written| &written.texts);
    let (names, account, party) = if is_credit {
        (["Dbtr", "DbtrAcct"], line.transfer.debit_account_id, texts.map(|texts| &texts.debtor))
    } else {
        (["Cdtr", "CdtrAcct"], line.transfer.credit_account_id, texts.map(|texts| &texts.creditor))
    };
    let [party_element, account_element] = names;
    print.open("RltdPties")?;
    if let Some(party) = party.filter(|party| !party.name.is_empty()) {
        print.nested(&[party_element, "Pty", "Nm"], &party.name)?;
    }
    print.open(account_element)?;
    account_id(print, account, party.map_or("", |party| &party.account))?;
    print.close()?;
    print.close()
}

/// An account's `Id`: its IBAN, where somebody named it by that, else the id of the books.
pub(super) fn account_id<W: Write>(print: &mut Print<W>, id: AccountId, name: &str) -> io::Result<()> {
    if crate::figure::iban_account(name) == Ok(id.get()) {
        print.nested(&["Id", "IBAN"], name)
    } else {
        print.nested(&["Id", "Othr", "Id"], &print_id(id.get()))
    }
}

fn remittance<W: Write>(print: &mut Print<W>, written: &Written) -> io::Result<()> {
    let texts = &written.texts;
    if texts.remittance.is_empty() && texts.reference.is_empty() {
        return Ok(());
    }
    print.open("RmtInf")?;
    for line in &texts.remittance {
        print.text("Ustrd", line)?;
    }
    if !texts.reference.is_empty() {
        print.nested(&["Strd", "CdtrRefInf", "Ref"], &texts.reference)?;
    }
    print.close()
}

fn day(date: BusinessDate) -> String {
    Day::from_number(date.get()).unwrap_or(Day::MIN).to_string()
}
