//! Column names that banks use in their exports, in many languages. Matching ignores differences in spelling
//! such as case.

use fen_tabular::canonical_name;
use fen_terms::Currency;

/// The meaning of a column.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum ColumnRole {
    RowKey,
    Date,
    Account,
    Description,
    Amount,
    Credit,
    Debit,
    DebitCreditIndicator,
    Fee,
    Balance,
    Currency,
    TransactionStatus,
}

/// Column names in order of confidence. If two are present, the earlier one is used.
const COLUMN_NAMES: [(ColumnRole, &[&str]); 12] = [
    (
        ColumnRole::RowKey,
        &[
            "transaction id",
            "transaction number",
            "trans_id",
            "fitid",
            "transaktionsnummer",
            "buchungsnummer",
            "交易流水号",
            "流水号",
            "交易号",
            "numero operazione",
            "id",
            "nr",
            "nr.",
            "no",
            "no.",
            "reference number",
        ],
    ),
    (
        ColumnRole::Date,
        &[
            "booking date",
            "posting date",
            "posted date",
            "completed date",
            "buchungstag",
            "buchungsdatum",
            "buchung",
            "date",
            "datum",
            "transaction date",
            "bokföringsdag",
            "bokføringsdato",
            "boekdatum",
            "transaktionsdatum",
            "date opération",
            "date operation",
            "date comptable",
            "fecha",
            "fecha operación",
            "data operazione",
            "data contabile",
            "data",
            "data operacji",
            "datum provedení",
            "könyvelés dátuma",
            "дата",
            "дата операции",
            "tarih",
            "交易日期",
            "记账日期",
            "入账日期",
            "交易时间",
            "日期",
            "取引日",
            "日付",
            "valuta",
            "wertstellung",
            "wertstellungsdatum",
            "valutadatum",
            "value date",
            "post date",
            "fecha valor",
        ],
    ),
    (
        ColumnRole::Account,
        &[
            "account",
            "account number",
            "account no",
            "account id",
            "account_id",
            "konto",
            "kontonummer",
            "auftragskonto",
            "iban auftragskonto",
            "iban",
            "cuenta",
            "compte",
            "numéro de compte",
            "conto",
            "rekening",
            "rekeningnummer",
            "účet",
            "číslo účtu",
            "rachunek",
            "számlaszám",
            "счет",
            "счёт",
            "номер счета",
            "账号",
            "账户",
            "本方账号",
            "卡号",
            "口座番号",
        ],
    ),
    (
        ColumnRole::Description,
        &[
            "description",
            "text",
            "verwendungszweck",
            "buchungstext",
            "memo",
            "details",
            "narrative",
            "narration",
            "particulars",
            "payee",
            "name",
            "libellé",
            "libelle",
            "concepto",
            "descripción",
            "descrizione",
            "causale",
            "omschrijving",
            "beskrivelse",
            "beskrivning",
            "popis",
            "tytuł",
            "közlemény",
            "назначение платежа",
            "описание",
            "açıklama",
            "摘要",
            "备注",
            "用途",
            "对方户名",
            "摘要・備考",
            "auftraggeber",
            "auftraggeber/empfänger",
            "begünstigter/zahlungspflichtiger",
        ],
    ),
    (
        ColumnRole::Amount,
        &[
            "amount",
            "amt",
            "value",
            "buchungsbetrag",
            "betrag in eur",
            "montant de l'opération",
            "importe operación",
            "betrag",
            "umsatz",
            "transaction amount",
            "importe",
            "montant",
            "importo",
            "valor",
            "kwota",
            "částka",
            "castka",
            "összeg",
            "bedrag",
            "belopp",
            "beløp",
            "beløb",
            "сумма",
            "сумма операции",
            "tutar",
            "交易金额",
            "发生额",
            "金额",
            "取引金額",
            "金額",
        ],
    ),
    (
        ColumnRole::Credit,
        &[
            "credit",
            "credit amount",
            "credits",
            "haben",
            "gutschrift",
            "deposit",
            "deposits",
            "deposit amount",
            "deposit amt",
            "credit amt",
            "einzahlung",
            "einnahme",
            "eingang",
            "记账金额(收入)",
            "收入金额(元)",
            "entrées",
            "entrada",
            "ingresos",
            "money in",
            "paid in",
            "crédit",
            "abono",
            "haber",
            "avere",
            "accrediti",
            "entrate",
            "uznania",
            "收入",
            "收入金额",
            "贷方",
            "贷方金额",
            "贷方发生额",
            "存入",
            "存入金额",
            "お預り金額",
            "入金",
            "приход",
        ],
    ),
    (
        ColumnRole::Debit,
        &[
            "debit",
            "debit amount",
            "debits",
            "soll",
            "lastschrift",
            "withdrawal",
            "withdrawals",
            "withdrawal amount",
            "withdrawal amt",
            "debit amt",
            "belastung",
            "auszahlung",
            "ausgabe",
            "ausgang",
            "记账金额(支出)",
            "支出金额(元)",
            "sorties",
            "saída",
            "gastos",
            "money out",
            "paid out",
            "débit",
            "cargo",
            "debe",
            "dare",
            "addebiti",
            "uscite",
            "obciążenia",
            "支出",
            "支出金额",
            "借方",
            "借方金额",
            "借方发生额",
            "取出",
            "支取金额",
            "お支払金額",
            "出金",
            "расход",
        ],
    ),
    (
        ColumnRole::DebitCreditIndicator,
        &[
            "debit/credit",
            "credit/debit",
            "dr/cr",
            "cr/dr",
            "dr / cr",
            "soll/haben",
            "s/h",
            "af bij",
            "借贷标志",
            "借贷",
            "收/支",
            "收支",
            "direction",
            "transaction type",
            "type",
            "kind",
            "art",
            "umsatzart",
        ],
    ),
    (ColumnRole::Fee, &["fee", "fees", "charge", "gebühr", "gebühren", "commission", "frais", "手续费"]),
    (
        ColumnRole::Balance,
        &[
            "balance",
            "running balance",
            "account balance",
            "balance after",
            "closing balance",
            "available balance",
            "saldo después de la operación",
            "solde après opération",
            "saldo",
            "kontostand",
            "saldo nach buchung",
            "solde",
            "saldo contabile",
            "saldo po operacji",
            "zůstatek",
            "egyenleg",
            "остаток",
            "bakiye",
            "余额",
            "账户余额",
            "本次余额",
            "残高",
            "差引残高",
        ],
    ),
    (
        ColumnRole::Currency,
        &[
            "currency",
            "ccy",
            "währung",
            "waehrung",
            "devise",
            "divisa",
            "moneda",
            "waluta",
            "měna",
            "pénznem",
            "валюта",
            "para birimi",
            "币种",
            "货币",
            "通貨",
        ],
    ),
    (
        ColumnRole::TransactionStatus,
        &["state", "status", "transaction status", "交易状态", "当前状态", "статус"],
    ),
];

/// Values in a direction column.
const CREDIT_INDICATORS: [&str; 14] = [
    "credit",
    "cr",
    "cr.",
    "c",
    "haben",
    "h",
    "gutschrift",
    "bij",
    "deposit",
    "贷",
    "贷方",
    "收入",
    "收",
    "+",
];
const DEBIT_INDICATORS: [&str; 14] = [
    "debit",
    "dr",
    "dr.",
    "d",
    "soll",
    "s",
    "lastschrift",
    "af",
    "withdrawal",
    "借",
    "借方",
    "支出",
    "支",
    "-",
];

/// Values for rows that neither credit nor debit the account.
const NEUTRAL_INDICATORS: [&str; 10] =
    ["", "neutral", "none", "n/a", "-", "/", "不计收支", "其他", "info", "information"];

/// Substrings of the names of counterparty columns.
const COUNTERPARTY_NAMES: [&str; 24] = [
    "payee",
    "payer",
    "beneficiary",
    "counterparty",
    "recipient",
    "partner",
    "empfänger",
    "auftraggeber",
    "begünstigt",
    "beguenstigt",
    "zahlungsbeteiligt",
    "zahlungspflichtig",
    "bénéficiaire",
    "donneur d'ordre",
    "beneficiario",
    "ordenante",
    "tegenrekening",
    "tegenpartij",
    "kontrahent",
    "protistran",
    "对方",
    "交易对方",
    "收款人",
    "контрагент",
];

/// Names of columns that can only contain the customer's own account.
const OWN_ACCOUNT_COLUMN_NAMES: [&str; 8] = [
    "auftragskonto",
    "iban auftragskonto",
    "account id",
    "own account",
    "本方账号",
    "本方账户",
    "eigene iban",
    "iban/bban",
];

/// Status values for rows that moved no money.
const NOT_EXECUTED_STATUSES: [&str; 13] = [
    "reverted",
    "pending",
    "declined",
    "failed",
    "cancelled",
    "canceled",
    "rejected",
    "vorgemerkt",
    "storniert",
    "交易关闭",
    "交易失败",
    "处理中",
    "已关闭",
];

/// Status values for rows that the bank has not booked yet. Once booked, they are exported again with a
/// different date or text.
const PENDING_STATUSES: [&str; 22] = [
    "pending",
    "uncleared",
    "not posted",
    "not booked",
    "vorgemerkt",
    "umsatz vorgemerkt",
    "vorgemerkter umsatz",
    "nicht gebucht",
    "noch nicht gebucht",
    "en attente",
    "non comptabilisé",
    "pendiente",
    "pendente",
    "in sospeso",
    "non contabilizzato",
    "in behandeling",
    "oczekująca",
    "в обработке",
    "未入账",
    "待入账",
    "未记账",
    "处理中",
];

/// Status values for booked rows, each with the value used before booking.
const BOOKED_AND_PENDING_STATUSES: [(&str, &str); 8] = [
    ("umsatz gebucht", "Umsatz vorgemerkt"),
    ("gebucht", "Vorgemerkt"),
    ("booked", "Pending"),
    ("posted", "Pending"),
    ("cleared", "Uncleared"),
    ("comptabilisé", "En attente"),
    ("已入账", "未入账"),
    ("已记账", "未记账"),
];

/// Returns all known column names, which are used to locate a header.
pub(super) fn all_column_names() -> Vec<String> {
    COLUMN_NAMES.iter().flat_map(|(_, names)| names.iter().map(|name| (*name).to_owned())).collect()
}

/// Returns the columns that may have this role, most likely first.
pub(super) fn candidate_columns(role: ColumnRole, header: &[String]) -> Vec<usize> {
    let names =
        COLUMN_NAMES.iter().filter(|(entry_role, _)| *entry_role == role).flat_map(|(_, names)| names.iter());
    let mut found = Vec::new();
    for name in names {
        let name = canonical_name(name);
        let is_match = |known: &str| {
            canonical_name(known) == name || strip_currency_suffix(known) == name.trim_end_matches('.')
        };
        let fits = |column: &usize| is_match(&header[*column]) && !found.contains(column);
        let matching: Vec<usize> = (0..header.len()).filter(fits).collect();
        found.extend(matching);
    }
    found
}

/// Returns the column that holds each row's currency.
pub(super) fn currency_column(header: &[String]) -> Option<usize> {
    candidate_columns(ColumnRole::Currency, header).into_iter().next()
}

/// Strips units and full stops from names such as `Betrag (EUR)`, `Gutschrift in CHF`, `Débit euros` and
/// `Withdrawal Amt.`.
fn strip_currency_suffix(name: &str) -> String {
    let name = canonical_name(name);
    let name = name.split(['(', '[', '（']).next().unwrap_or_default();
    let is_unit = |word: &str| {
        let code = word.to_uppercase();
        ["in", "en", "euros", "euro", "yuan", "dollars", "€", "$"].contains(&word)
            || Currency::from_code(&code).is_some()
    };
    let mut words: Vec<&str> = name.split(' ').map(|word| word.trim_end_matches(['.', ':'])).collect();
    while words.len() > 1 && words.last().is_some_and(|word| is_unit(word)) {
        words.pop();
    }
    words.join(" ").trim().to_owned()
}

/// Returns whether a column names the counterparty.
pub(super) fn is_counterparty_column(name: &str) -> bool {
    let name = canonical_name(name);
    COUNTERPARTY_NAMES.iter().any(|word| name.contains(word))
}

/// Returns whether a value marks a row as neither a credit nor a debit.
pub(super) fn is_neutral_indicator(value: &str) -> bool {
    NEUTRAL_INDICATORS.contains(&&*canonical_name(value))
}

/// Returns whether a column can only contain the customer's own account.
pub(super) fn is_own_account_column(name: &str) -> bool {
    OWN_ACCOUNT_COLUMN_NAMES.contains(&&*canonical_name(name))
}

/// Returns whether a value marks a credit or a debit, or `None` if it marks neither.
pub(super) fn is_credit(value: &str) -> Option<bool> {
    let value = canonical_name(value);
    if CREDIT_INDICATORS.contains(&&*value) {
        return Some(true);
    }
    DEBIT_INDICATORS.contains(&&*value).then_some(false)
}

/// Returns whether a row with this status moved no money.
pub(super) fn is_not_executed(value: &str) -> bool {
    NOT_EXECUTED_STATUSES.contains(&&*canonical_name(value))
}

/// Returns whether a cell marks its row as not yet booked.
pub(super) fn is_pending(cell: &str) -> bool {
    let lowercase = || cell.chars().flat_map(char::to_lowercase);
    PENDING_STATUSES.iter().any(|word| word.len() == cell.len() && lowercase().eq(word.chars()))
}

/// Returns the pending status value that corresponds to a booked one.
pub(super) fn pending_status_for_booked(value: &str) -> Option<&'static str> {
    let value = canonical_name(value);
    BOOKED_AND_PENDING_STATUSES.iter().find(|(booked, _)| *booked == value).map(|(_, pending)| *pending)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_are_recognised_by_name() {
        let header = ["Buchungstag", "Betrag (EUR)", "SALDO", "交易金额", "Art"].map(str::to_owned);
        assert_eq!(candidate_columns(ColumnRole::Date, &header), [0]);
        assert_eq!(candidate_columns(ColumnRole::Amount, &header), [1, 3]);
        assert_eq!(candidate_columns(ColumnRole::Balance, &header), [2]);
        assert_eq!(candidate_columns(ColumnRole::Fee, &header), [] as [usize; 0]);
        assert_eq!((is_credit("CREDIT"), is_credit("借"), is_credit("x")), (Some(true), Some(false), None));
        let banks =
            ["Gutschrift in CHF", "Belastung in CHF", "Withdrawal Amt.", "Débit euros", "记账金额(收入)"];
        let banks = banks.map(str::to_owned);
        assert_eq!(candidate_columns(ColumnRole::Credit, &banks), [0, 4]);
        let mut debits = candidate_columns(ColumnRole::Debit, &banks);
        debits.sort_unstable();
        assert_eq!(debits, [1, 2, 3]);
        assert!(is_not_executed("REVERTED") && !is_not_executed("COMPLETED"));
    }
}
