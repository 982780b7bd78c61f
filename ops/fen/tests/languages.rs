//! Tests the Chinese help, output, tables and rejections that bank staff read, and that machine-readable
//! output is unchanged.

use crate::fen::{code, stderr_text, stdout_text, text};
use std::process::Output;

/// Runs `fen` in a Chinese locale.
struct ChineseLocaleFixture {
    directory: tempfile::TempDir,
}

impl ChineseLocaleFixture {
    fn run_with_env(&self, variables: &[(&str, &str)], command: &str) -> Output {
        let mut fen = crate::fen::fen(&command.split(' ').collect::<Vec<_>>());
        for name in ["FEN_LANG", "LC_ALL", "LC_MESSAGES", "LANG"] {
            fen.env_remove(name);
        }
        fen.envs(variables.iter().copied()).current_dir(self.directory.path()).output().unwrap()
    }

    fn run_in_chinese(&self, command: &str) -> String {
        let output = self.run_with_env(&[("LANG", "zh_CN.UTF-8")], command);
        stdout_text(&output) + &stderr_text(&output)
    }
}

/// Returns the Latin-script words that are not commands, options, placeholders or codes.
fn english_words(text_output: &str) -> Vec<&str> {
    let is_word =
        |word: &&str| word.len() > 2 && word.chars().all(|character| character.is_ascii_lowercase());
    let prose = text_output.lines().map(|line| line.split("fen ").next().unwrap_or_default());
    let words = prose.flat_map(|line| {
        line.split(|character: char| character.is_whitespace() || "：，。；（）|".contains(character))
    });
    words.filter(is_word).collect()
}

#[test]
fn staff_commands_are_fully_translated() {
    let workstation = ChineseLocaleFixture { directory: tempfile::tempdir().unwrap() };
    let product = format!("{}/../examples/products/consumer-loan.toml", env!("CARGO_MANIFEST_DIR"));
    let mut all = String::new();
    for (command, prefix) in [
        ("account open 1 --currency CNY --bank --code 1001 --data books", "已开立账户 1，币种 CNY。"),
        (
            "account open 1001 --currency CNY --overdraft 500.00 --data books",
            "已开立账户 1001，币种 CNY，透支额度 500.00 CNY。",
        ),
        ("account open 1002 --currency CNY --data books", "已开立账户 1002"),
        ("pay 1 1001 1000.00 --data books", "已付 1,000.00 CNY，从 1 到 1001。"),
        ("pay 1002 1001 5.00 --data books", "fen: 未执行：付款账户余额不足\n  提示："),
        ("pay 1002 1001 5,00 --data books", "fen: 金额“5,00”无效，币种 CNY\n  提示：请按 1234.50 的格式输入"),
        ("pay 1002 9 5.00 --data books", "fen: 没有账户 9\n  提示："),
        ("reserve 1001 1002 5.00 --id 7 --data books", "已预留 5.00 CNY，从 1001，给 1002。"),
        ("account 1001 --data books", "账户 1001，币种 CNY，代码 1\n"),
        ("statement 1001 --data books", "账户 1001，CNY\n"),
        ("hold place 1001 --reference 5 6.00 --data books", "已冻结：6.00 CNY，账户 1001。"),
        ("rule show 1001 --data books", "账户 1001，币种 CNY\n"),
        ("customer 1001 --name 王伟 --data books", "客户 1001，王伟\n"),
        ("customer find 王 --data books", "  客户号  姓名"),
        ("trial-balance --data books", "试算平衡表，当前余额，"),
        ("day-end status --data books", "还没有营业日期"),
    ] {
        let text_output = workstation.run_in_chinese(command);
        assert!(text_output.starts_with(prefix), "{command}: {text_output}");
        all += &text_output;
    }
    let put = workstation.run_in_chinese(&format!("product {product} --data books"));
    assert!(put.contains("已生效"), "{put}");
    for (command, prefix) in [
        (
            "loan disburse 1001 1200.00 --product 102 --annual-rate 12 --periods 3 --on 2026-03-02 --loan 5 --data books",
            "已放款 1,200.00 CNY 至 1001：贷款 5，年利率 12%",
        ),
        ("loan 5 --data books", "贷款 5，产品 102（版本 1），账户 1001，截至 "),
        ("loan repay 5 100.00 --data books", "已还 100.00 CNY，贷款 5："),
        ("loan list 1001 --data books", "  贷款  产品"),
        ("statement --loan 5 --data books", "贷款 5，账户 1001，未结清"),
        ("statement 1001 --data books", "账户 1001，CNY\n"),
        ("customer 1001 --data books", "客户 1001，王伟\n"),
    ] {
        let text_output = workstation.run_in_chinese(command);
        assert!(text_output.starts_with(prefix), "{command}: {text_output}");
        all += &text_output;
    }
    assert_eq!(english_words(&all), Vec::<&str>::new(), "{all}");
}

#[test]
fn columns_line_up_under_wide_characters() {
    let workstation = ChineseLocaleFixture { directory: tempfile::tempdir().unwrap() };
    workstation.run_in_chinese("account open 1001 --currency CNY --data books");
    let text_output = workstation.run_in_chinese("account 1001 --data books");
    let width =
        |line: &str| line.chars().map(|character| if character.is_ascii() { 1 } else { 2 }).sum::<usize>();
    let line_widths: Vec<usize> =
        text_output.lines().filter(|line| line.ends_with("0.00")).map(width).collect();
    assert!(line_widths.len() == 6 && line_widths.iter().all(|end| *end == line_widths[0]), "{text_output}");
}

#[test]
fn help_and_usage_errors_are_translated() {
    let workstation = ChineseLocaleFixture { directory: tempfile::tempdir().unwrap() };
    let help = workstation.run_in_chinese("pay --help");
    for text in [
        "从一个账户付款到另一个账户\n",
        "用法： fen pay [选项] <FROM> <TO> <AMOUNT>",
        "选项：\n",
        "[默认：1]",
        "示例：\n  fen pay 1001 1002 250.00 --data ./books",
    ] {
        assert!(help.contains(text), "{text}: {help}");
    }
    let list = workstation.run_in_chinese("--help");
    let pay = ["pay", "从一个账户付款到另一个账户"];
    assert!(list.lines().any(|line| line.split_whitespace().eq(pay)), "{list}");
    for (command, exit, expected) in [
        ("pay 1 2", 2, "错误：缺少以下必填参数：--data <DIR>, <AMOUNT>"),
        ("pay 1 2 3 --dta books", 2, "错误：没有参数“--dta”"),
        ("pay x 2 3 --data books", 2, "错误：“<FROM>”的值“x”无效："),
        ("pya", 2, "错误：没有命令“pya”"),
        ("loan reschedule 5 --due 2026-13-01 --to 2026-12-01 --data books", 2, "“2026-13-01”不是日期"),
        ("loan charge 5 1 --kind gift --data books", 2, "[可选值：fee, penalty]"),
        ("pay 1 2 3 --code x --data books", 2, "不是有效的整数"),
        ("pay 1 2 3 --code 0 --data books", 2, "0 不在 1.."),
        ("pay 1 x 3 --data books", 2, "应为非负整数、UUID 或 IBAN"),
        ("account open 1 --currency CNY --data /dev/null", 3, "无法打开账务：/dev/null 不是目录"),
        ("loan", 2, "用法："),
        ("help loan", 0, "查看贷款：状态"),
    ] {
        let output = workstation.run_with_env(&[("LC_ALL", "zh_CN.UTF-8")], command);
        let text_output = stdout_text(&output) + &stderr_text(&output);
        assert!(code(&output) == exit && text_output.contains(expected), "{command}: {text_output}");
        assert_eq!(stdout_text(&output).is_empty(), exit != 0, "{command}");
    }
}

#[test]
fn machine_output_is_identical_in_every_language() {
    let workstation = ChineseLocaleFixture { directory: tempfile::tempdir().unwrap() };
    workstation.run_in_chinese("account open 1001 --currency CNY --data books");
    workstation.run_in_chinese("account open 1 --currency CNY --bank --data books");
    workstation.run_in_chinese("pay 1 1001 5.00 --id 7 --data books");
    std::fs::write(workstation.directory.path().join("names.csv"), "customer number,name\n1001,Li\nx,Wu\n")
        .unwrap();
    for command in [
        "account 1001 --json --data books",
        "statement 1001 --json --data books",
        "pay 1 1001 5.00 --id 7 --json --data books",
        "trial-balance --json --data books",
        "customer import names.csv --json --data books",
        "customer 1001 --json --data books",
        "rule show 1001 --json --data books",
        "search transfers --json --data books",
        "day-end status --json --data books",
        "export --data books",
        "export --data nowhere",
        "--version",
    ] {
        let [english_output, chinese] =
            ["en", "zh"].map(|name| workstation.run_with_env(&[("FEN_LANG", name)], command));
        assert_eq!(stdout_text(&english_output), stdout_text(&chinese), "{command}");
        let is_for_programs = command.starts_with("export");
        assert!(
            !is_for_programs || stderr_text(&english_output) == stderr_text(&chinese),
            "{command}: {}",
            stderr_text(&chinese)
        );
        assert_eq!(code(&english_output), code(&chinese), "{command}");
    }
    let path = workstation.directory.path().join("books");
    assert!(
        stderr_text(&workstation.run_with_env(
            &[("LANG", "zh_CN.UTF-8"), ("FEN_LANG", "en")],
            &format!("account 9 --data {}", text(&path))
        ))
        .starts_with("fen: account 9 does not exist\n")
    );
}
