//! Writes an entry (`Ntry`) of a statement or notification, with the details supplied by the payer.
//!
//! Ids that a party sent to its own bank (message, block, instruction) are reported to that party only. The
//! end-to-end id, names, accounts and remittance information are reported to both parties.

use crate::ids;
use crate::iso::writer::XmlWriter;
use crate::texts::RemittanceInfo;
use crate::values::{account_id_from_iban, format_id};
use fen_book::clearing::is_clearing;
use fen_ledger::{AccountId, BusinessDate, StatementLine, loan_posting};
use fen_terms::Day;
use std::io::{self, Write};

/// Writes an entry. `details` holds the payer's details, if there are any.
pub(super) fn write_statement_entry<W: Write>(
    writer: &mut XmlWriter<W>,
    line: &StatementLine,
    is_credit: bool,
    amount: u128,
    ledger: u32,
    details: Option<&RemittanceInfo>,
) -> io::Result<()> {
    let transfer = &line.transfer;
    let id = format_id(transfer.id.get());
    let direction = if is_credit { "CRDT" } else { "DBIT" };
    writer.open("Ntry")?;
    writer.write_text_element("NtryRef", &line.number.to_string())?;
    writer.write_amount_element("Amt", amount, ledger)?;
    writer.write_text_element("CdtDbtInd", direction)?;
    if loan_posting(transfer) == Some("reversed") || ids::is_reversal(transfer) {
        writer.write_text_element("RvslInd", "true")?;
    }
    writer.write_text_element("Sts/Cd", "BOOK")?;
    writer.write_text_element("BookgDt/Dt", &format_business_date(line.booked_on))?;
    writer.write_text_element("ValDt/Dt", &format_business_date(line.value_on))?;
    writer.write_text_element("AcctSvcrRef", &id)?;
    writer.write_text_element("BkTxCd/Prtry/Cd", &transfer.code.to_string())?;
    writer.open("NtryDtls")?;
    writer.open("TxDtls")?;
    write_references(writer, &id, is_credit, details)?;
    writer.write_amount_element("Amt", amount, ledger)?;
    writer.write_text_element("CdtDbtInd", direction)?;
    write_counterparty(writer, line, is_credit, details)?;
    if let Some(details) = details {
        write_remittance(writer, details)?;
    }
    writer.close()?;
    writer.close()?;
    writer.close()
}

fn write_references<W: Write>(
    writer: &mut XmlWriter<W>,
    id: &str,
    is_credit: bool,
    details: Option<&RemittanceInfo>,
) -> io::Result<()> {
    writer.open("Refs")?;
    if let Some(details) = details {
        if details.is_direct_debit == is_credit {
            writer.optional_text("PmtInfId", &details.block_id)?;
            writer.optional_text("InstrId", &details.instruction_id)?;
        }
        writer.optional_text("EndToEndId", &details.end_to_end_id)?;
    }
    writer.write_text_element("TxId", id)?;
    writer.optional_text("MndtId", details.map_or("", |details| &details.payer_texts.details.mandate_id))?;
    writer.close()
}

/// Writes the counterparty of the entry.
fn write_counterparty<W: Write>(
    writer: &mut XmlWriter<W>,
    line: &StatementLine,
    is_credit: bool,
    details: Option<&RemittanceInfo>,
) -> io::Result<()> {
    let texts = details.map(|details| &details.payer_texts);
    let (names, account, party) = if is_credit {
        (["Dbtr", "DbtrAcct"], line.transfer.debit_account_id, texts.map(|texts| &texts.debtor))
    } else {
        (["Cdtr", "CdtrAcct"], line.transfer.credit_account_id, texts.map(|texts| &texts.creditor))
    };
    let [party_element, account_element] = names;
    let name = party.map_or("", |party| &party.name);
    let account_name = party.map_or("", |party| &party.account);
    // The records of a cross-shard reservation have a clearing account in place of the counterparty's account.
    let account = if is_clearing(account) {
        account_id_from_iban(account_name).map_or(account, AccountId::new)
    } else {
        account
    };
    let payment = texts.map(|texts| &texts.details);
    let ultimate_debtor = payment.map_or("", |payment| &payment.ultimate_debtor);
    let creditor_id = payment.filter(|_| !is_credit).map_or("", |payment| &payment.creditor_id);
    writer.open("RltdPties")?;
    // The schema lists the debtor's elements before the creditor's.
    if !is_credit {
        related_party(writer, "UltmtDbtr", ultimate_debtor, "")?;
    }
    related_party(writer, party_element, name, creditor_id)?;
    writer.open(account_element)?;
    account_id(writer, account, account_name)?;
    writer.close()?;
    if is_credit {
        related_party(writer, "UltmtDbtr", ultimate_debtor, "")?;
    }
    related_party(writer, "UltmtCdtr", payment.map_or("", |payment| &payment.ultimate_creditor), "")?;
    writer.close()
}

/// Writes a party, unless it has neither a name nor an identifier.
fn related_party<W: Write>(
    writer: &mut XmlWriter<W>,
    element: &'static str,
    name: &str,
    id: &str,
) -> io::Result<()> {
    if id.is_empty() && name.is_empty() {
        return Ok(());
    }
    writer.open(element)?;
    writer.open("Pty")?;
    writer.optional_text("Nm", name)?;
    writer.optional_text("Id/PrvtId/Othr/Id", id)?;
    writer.close()?;
    writer.close()
}

/// Writes an account's `Id`: its IBAN if the payment specified it that way, otherwise its ledger id.
pub(super) fn account_id<W: Write>(writer: &mut XmlWriter<W>, id: AccountId, name: &str) -> io::Result<()> {
    if account_id_from_iban(name) == Ok(id.get()) {
        writer.write_text_element("Id/IBAN", name)
    } else {
        writer.write_text_element("Id/Othr/Id", &format_id(id.get()))
    }
}

fn write_remittance<W: Write>(writer: &mut XmlWriter<W>, details: &RemittanceInfo) -> io::Result<()> {
    let texts = &details.payer_texts;
    if texts.remittance.is_empty() && texts.reference.is_empty() {
        return Ok(());
    }
    writer.open("RmtInf")?;
    for line in &texts.remittance {
        writer.write_text_element("Ustrd", line)?;
    }
    if !texts.reference.is_empty() {
        writer.write_text_element("Strd/CdtrRefInf/Ref", &texts.reference)?;
    }
    writer.close()
}

fn format_business_date(date: BusinessDate) -> String {
    date.day().unwrap_or(Day::MIN).to_string()
}
