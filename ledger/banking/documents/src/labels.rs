//! All fixed text of documents, in one table per language. `{}` is a placeholder that [`fill`] replaces.

use fen_workflows::language::Language;

macro_rules! labels {
    ($($name:ident: $english:literal, $chinese:literal;)*) => {
        /// The fixed text of documents in one language.
        #[derive(Debug)]
        pub(crate) struct PaperWords { $(pub(crate) $name: &'static str,)* }

        impl PaperWords {
            const ENGLISH: Self = Self { $($name: $english,)* };
            const CHINESE: Self = Self { $($name: $chinese,)* };

            #[cfg(test)]
            fn pairs() -> Vec<(&'static str, &'static str)> {
                vec![$(($english, $chinese)),*]
            }
        }
    };
}

labels! {
    statement: "Account statement", "账户对账单";
    receipt: "Payment receipt", "付款回单";
    schedule: "Repayment schedule", "还款计划表";
    reminder: "Payment reminder", "还款提醒";
    new_rate: "Notice of your interest rate", "利率通知书";
    page: "Page {} of {}", "第 {} 页，共 {} 页";
    made_on: "Date", "日期";
    customer: "Customer", "客户";
    customer_number: "Customer number", "客户号";
    account: "Account", "账号";
    currency: "Currency", "币种";
    period: "Period", "期间";
    from_to: "{} to {}", "{} 至 {}";
    everything: "all entries", "全部明细";
    opening: "Opening balance", "期初余额";
    closing: "Closing balance", "期末余额";
    paid_in: "Paid in", "收入";
    paid_out: "Paid out", "支出";
    balance: "Balance", "余额";
    booked: "Date", "记账日期";
    what: "Details", "摘要";
    nothing: "There were no entries in this period.", "本期间无交易。";
    damaged: "Some entries could not be read: {}", "部分明细无法读取：{}";
    payment: "Payment", "付款";
    loan_of: "Loan {}: {}", "贷款 {}：{}";
    banks_loans: "the bank", "本行";
    number: "Number", "编号";
    from: "From", "付款方";
    to: "To", "收款方";
    amount: "Amount", "金额";
    in_words: "In words", "金额大写";
    purpose: "For", "用途";
    loan: "Loan", "贷款编号";
    drawn: "Amount lent", "贷款金额";
    rate: "Interest rate", "利率";
    rate_a_year: "{} % a year", "年利率 {} %";
    rate_a_day: "{} % a day", "日利率 {} %";
    rate_a_month: "{} % a month", "月利率 {} %";
    yearly_cost: "Annual cost with all fees", "综合年化成本";
    settles_today: "To settle it on {}", "{} 结清金额";
    row: "No.", "期次";
    due_on: "Due on", "应还日期";
    principal: "Principal", "本金";
    interest: "Interest", "利息";
    fees: "Fees", "费用";
    total: "Total", "合计";
    paid: "Paid", "已还";
    borne: "Borne by others", "贴息及减免";
    open: "Still to pay", "未还";
    dear: "Dear {},", "尊敬的 {}：";
    mail_text: "Please find attached: {}.", "随信附上{}，请查收。";
    dear_customer: "Dear customer,", "尊敬的客户：";
    reminder_text: "{} of your loan {} is past due, the oldest part for {} days. Please pay it into your account {}, from which we collect it.", "您的贷款（编号 {1}）已逾期 {0}，最长逾期 {2} 天。请将款项存入您的账户 {3}，我们将从该账户扣收。";
    reminder_end: "If you have already paid, please disregard this letter. If you are unable to pay now, please \
         contact us as soon as possible.", "如您已还款，请忽略本通知。如暂时无法还款，请尽快与我们联系。";
    rate_text: "From {}, the interest rate of your loan {} is {}. The resulting instalments are as follows:", "自 {} 起，您的贷款（编号 {}）执行{}。据此，后续还款计划如下：";
    deposit_rate_text: "From {} on, your account {} earns {}.", "自 {} 起，您的账户（账号 {}）执行{}。";
    tiers: "{} from a balance of {}", "余额 {1} 起 {0}";
}

impl PaperWords {
    pub(crate) const fn of(language: Language) -> &'static Self {
        match language {
            Language::English => &Self::ENGLISH,
            Language::Chinese => &Self::CHINESE,
        }
    }
}

/// Replaces each `{}` with the next part, and each numbered placeholder such as `{0}` with that part.
pub(crate) fn fill(template: &str, parts: &[&str]) -> String {
    let (mut out, mut rest, mut next) = (String::new(), template, 0);
    while let Some((before, tail)) = rest.split_once('{') {
        let Some((name, after)) = tail.split_once('}') else { break };
        out.push_str(before);
        let index = name.parse().unwrap_or(next);
        out.push_str(parts.get(index).copied().unwrap_or_default());
        next += 1;
        rest = after;
    }
    out + rest
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn translations_have_the_same_placeholders() {
        for (english, chinese) in PaperWords::pairs() {
            assert_eq!(english.matches('{').count(), chinese.matches('{').count(), "{english}");
            assert!(!english.is_empty() && !chinese.is_empty());
        }
    }

    #[test]
    fn fill_supports_sequential_and_numbered_placeholders() {
        assert_eq!(fill("{} of {}", &["1", "2"]), "1 of 2");
        assert_eq!(fill("{1}：{0}。", &["a", "b"]), "b：a。");
    }
}
