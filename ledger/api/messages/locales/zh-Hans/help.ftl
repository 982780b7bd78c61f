### `fen --help`, by command path. The English text is in the argument definitions.

## Texts of options that several commands share.

-endpoint = 节点的客户端地址，格式为 host:port；多个地址以逗号分隔，依次尝试
-certificates = 存放 authority.pem、client.pem 和 client.key 的文件夹；不指定则连接不加密
-account = 账号：十进制、0x 十六进制或 UUID
-data = 账务数据目录
-account-endpoint = 使用集群：节点的客户端地址，格式为 host:port；多个地址以逗号分隔，依次尝试
-account-certificates = 配合 --endpoint：存放 authority.pem、client.pem 和 client.key 的文件夹；不指定则连接不加密
-rules = 处理规则，TOML 格式；说明见 ops/examples/batch.toml
-files = 存放付款文件及其结果的文件夹 [默认：数据目录中的 batches；配合 --endpoint 时为 ./batches]
-message-id = 文件的报文编号
-initiator = 发起方，用于多个发起方有相同报文编号时
-out = 写入此文件 [默认：标准输出]
-from = 起始营业日期
-key-command = 从此命令的输出取得密钥，如密钥库的客户端
-limit = 最多显示多少条
-deposit-account = 账户
-file = 会计科目表，TOML 或 CSV 格式
-chart-encoding = CSV 科目表和汇率文件的文本编码，如 gb18030 [默认：UTF-8，除非文件另有说明]
-to = 截止营业日期（含当日）
-amount = 金额，如 250.00
-gl-from = 付款账户
-on = 起息日 [默认：营业日期]
-id = 此笔业务的编号；有了它，重复执行只办理一次 [默认：新编号，办理后显示]
-loan = 贷款号
-loan-amount = 金额，如 300.00
-paper-out = 要生成的文件，以 .pdf 或 .csv 结尾；- 把 PDF 写到标准输出 [默认：在当前文件夹生成 PDF，按内容命名]
-language = 语言：en 或 zh [默认：按 paper.toml，否则为 en]
-paper-files = 存放 paper.toml 和付款文件的文件夹 [默认：数据目录中的 batches；配合 --endpoint 时为 ./batches]
-receivable = 应收账款编号
-newest = 最新的在前
-after = 显示下一页：上一页末尾给出的游标
-user-data-64 = 客户端自定

## Commands.

help-fen = 核心银行账务系统：复式记账，一笔分录都不会丢失
    .arg-json = 以 JSON 输出结果；设置 `FEN_JSON_ERRORS=1` 后，错误也以一行 JSON 写入标准错误
    .arg-reason = 配合 --endpoint：办理的原因和参考号，供审批人查看
    .arg-preview = 用于写入命令：只显示将要入账的内容，不作任何更改
    .arg-token = 配合 --endpoint：用此文件中的令牌登录；也可把令牌或文件名放在环境变量 `FEN_TOKEN` 中

help-fen-access = 管理集群权限：证书和角色

help-fen-access-grant =
    .arg-endpoint = { -endpoint }
    .arg-certificates = { -certificates }

help-fen-access-revoke =
    .arg-endpoint = { -endpoint }
    .arg-certificates = { -certificates }

help-fen-access-list =
    .arg-endpoint = { -endpoint }
    .arg-certificates = { -certificates }

help-fen-access-close =
    .arg-endpoint = { -endpoint }
    .arg-certificates = { -certificates }

help-fen-account = 查看账户：余额、透支额度、预留和最近的分录
    .after-help =
        示例：
          fen account 1 --data ./books
          fen account open --currency CNY --data ./books
          fen account 1 --entries 20 --data ./books --json
          fen account 1 --endpoint 127.0.0.1:7001 --certificates fen-dev

        退出码：0 已找到，1 没有这个账户，3 账务无法打开。
    .arg-ACCOUNT = { -account }
    .arg-entries = 显示最近多少条分录
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-account-open = 开立账户。客户账户不能透支，除非用 --overdraft 给予额度
    .after-help =
        示例：
          fen account open --currency CNY --data ./books
          fen account open 1001 --currency CNY --overdraft 500.00 --data ./books
          fen account open 1 --currency CNY --bank --code 1001 --data ./books    银行自有的现金账户：不受限

        用相同的账号和选项重复执行是安全的。
        退出码：0 账户已开立，1 被拒绝。
    .arg-ACCOUNT = 账号 [默认：新账号，开立后显示]
    .arg-currency = 币种的 ISO 4217 代码，如 CNY
    .arg-code = 本行对此类账户的代码
    .arg-overdraft = 透支额度，如 500.00
    .arg-bank = 开立银行自有账户，如库存现金：余额在借贷两方均不受限
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-account-limit = 设置账户的透支额度
    .after-help =
        示例：
          fen account limit 1001 500.00 --data ./books
          fen account limit 1001 0 --data ./books          不允许透支

        已有的透支保持不变。
        退出码：0 已设置，1 被拒绝。
    .arg-ACCOUNT = 账号
    .arg-AMOUNT = 透支额度，如 500.00
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-approve = 批准他人的申请并执行；或撤回申请
    .after-help =
        示例：
          fen proposals --endpoint 127.0.0.1:7001 --certificates li
          fen approve 17 --endpoint 127.0.0.1:7001 --certificates li

        审批人自己须有权执行该操作，且不能是申请人。
    .arg-ID = 申请编号，见 `fen proposals`
    .arg-withdraw = 撤回申请，而不是批准
    .arg-endpoint = { -endpoint }
    .arg-certificates = { -certificates }

help-fen-archive = 把旧历史移到另一磁盘，仍可读取
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-audit = 查看审计记录：谁做了什么，什么被拒绝
    .arg-endpoint = { -endpoint }
    .arg-certificates = { -certificates }

help-fen-backup = 把嵌入式账本连同客户档案和付款文件备份为一个加密文件

help-fen-batch = 付款和贷款文件：检查、提交、跟踪、报告结果
    .after-help =
        示例：
          fen batch check salaries.xml
          fen batch submit loans.csv --rules ops/examples/batch.toml --data ./books --by anna
          fen batch release LOANS-2026-03 --data ./books --by bo
          fen batch status --data ./books
          fen batch result LOANS-2026-03 --data ./books --format pain.002 --out answer.xml
          fen batch item LOANS-2026-03 E2E-77 --data ./books
          fen batch statement 1001 --from 2026-03-02 --data ./books
          fen batch statement 1001 --from 2026-03-02 --endpoint 127.0.0.1:7001 --certificates fen-dev
          fen batch submit salaries.xml --endpoint 127.0.0.1:7001 --certificates fen-dev

        格式：pain.001.001.03/.09/.11、pain.008.001.02/.08/.10、CSV 和 NDJSON，按内容识别。
        CSV 和 NDJSON 的字段见 ops/examples/batch.toml。再次提交会从中断处继续：每笔明细只执行一次。

        要么全部执行、要么全不执行：pain 文件在组头（Authstn/Prtry）中写 ALL-OR-NOTHING，
        NDJSON 的首行写 {"{"}"message_id": "M-1", "all_or_nothing": true{"}"}。CSV 不支持。

        pain 文件中的贷款：用途（Purp/Cd）LOAN 为放款，LOAR 为还款。RmtInf/Strd/CdtrRefInf/Ref 是贷款号，
        PmtTpInf/LclInstrm/Prtry 是新贷款的产品，RmtInf/Strd/AddtlRmtInf 是其条款：periods=12 annual_rate=7.2。

help-fen-batch-check = 只检查文件，不执行
    .after-help =
        示例：
          fen batch check loans.csv --rules ops/examples/batch.toml
          fen batch check salaries.xml --data ./books

        指定 --data 或 --endpoint 时，还会核对账户和贷款，并找出更早的文件已付的款项。
    .arg-FILE = 付款文件；格式见 `fen batch --help`
    .arg-rules = { -rules }
    .arg-message-id = 报文编号，用于文件中没有时 [默认：文件哈希值的开头]
    .arg-data = 账务数据目录：据此核对文件
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }
    .arg-files = 存放更早付款文件的文件夹 [默认：数据目录中的 batches；配合 --endpoint 时为 ./batches]

help-fen-batch-submit = 提交文件并执行到期的明细；再次提交会从中断处继续
    .after-help =
        示例：
          fen batch submit salaries.xml --data ./books --by anna --report answer.xml

        若文件重复了更早文件中的付款（发起方、明细编号和收款人相同，报文编号不同），则暂不执行。
        请核对所列付款；确需再付时，用 --confirm-repeats 提交。用 --only-new 则只付其余款项。
    .arg-FILE = 付款文件；格式见 `fen batch --help`
    .arg-rules = { -rules }
    .arg-message-id = 报文编号，用于文件中没有时 [默认：文件哈希值的开头]
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }
    .arg-files = { -files }
    .arg-by = 提交人；可能需要另一人复核
    .arg-report = 无论文件被接受还是拒绝，都把状态报告（pain.002）写入此文件
    .arg-confirm-repeats = 重复付款也照常执行
    .arg-only-new = 只执行更早文件未付过的款项，并列出

help-fen-batch-status = 查看已提交的文件，全部或其中一个
    .after-help =
        示例：
          fen batch status SALARIES-2026-03 --data ./books
    .arg-MESSAGE-ID = 文件的报文编号 [默认：全部文件]
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }
    .arg-files = { -files }

help-fen-batch-result = 报告文件中每笔明细的结果
    .after-help =
        示例：
          fen batch result SALARIES-2026-03 --data ./books --format csv --out outcomes.csv
    .arg-MESSAGE-ID = { -message-id }
    .arg-initiator = { -initiator }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }
    .arg-files = { -files }
    .arg-format = 格式
    .arg-out = { -out }
    .value-format-csv = 每笔明细一行
    .value-format-ndjson = 每笔明细一个 JSON 对象
    .value-format-pain-002 = ISO 20022 付款状态报告

help-fen-batch-release = 复核等待第二人的文件，并执行
    .after-help =
        示例：
          fen batch release SALARIES-2026-03 --data ./books --by bo
    .arg-MESSAGE-ID = { -message-id }
    .arg-initiator = { -initiator }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }
    .arg-files = { -files }
    .arg-by = 复核人或取消人

help-fen-batch-cancel = 取消文件中尚未执行的明细，并显示停在何处
    .after-help =
        示例：
          fen batch cancel SALARIES-2026-03 --data ./books --by bo
    .arg-MESSAGE-ID = { -message-id }
    .arg-initiator = { -initiator }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }
    .arg-files = { -files }
    .arg-by = 复核人或取消人

help-fen-batch-run = 执行全部到期事项：当日的文件、中断的文件、需重试的扣款
    .after-help =
        示例：
          fen batch run --data ./books
    .arg-rules = 定期指令的处理规则，TOML 格式；说明见 ops/examples/batch.toml
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }
    .arg-files = { -files }

help-fen-batch-statement = 生成账户对账单（camt.053）或借贷通知（camt.054）
    .after-help =
        示例：
          fen batch statement 1001 --from 2026-03-01 --to 2026-03-31 --data ./books --out statement.xml
          fen batch statement 1001 --from 2026-03-02 --format camt.054 --endpoint 127.0.0.1:7001 --certificates fen-dev

        对尚未日结的营业日期，对账单以临时余额（ITBD）代替期末余额（CLBD）。
        端到端编号、姓名、IBAN 和附言取自存放的付款文件。
    .arg-ACCOUNT = { -account }
    .arg-from = { -from }
    .arg-to = 截止营业日期（含当日）[默认：同一天]
    .arg-format = 报文类型
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }
    .arg-files = { -files }
    .arg-out = { -out }
    .value-format-camt-053 = 账户对账单，含余额
    .value-format-camt-054 = 借贷通知，不含余额

help-fen-batch-item = 查看一笔明细的记账：其转账，或其贷款业务的首笔转账
    .after-help =
        示例：
          fen batch item SALARIES-2026-03 E2E-77 --data ./books
          fen batch item SALARIES-2026-03 E2E-77 --endpoint 127.0.0.1:7001 --certificates fen-dev

        若没有记账，退出码为 1：明细被拒绝，或日期未到。
    .arg-MESSAGE-ID = { -message-id }
    .arg-END-TO-END-ID = 明细的端到端编号；没有时用指令编号
    .arg-initiator = { -initiator }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-batch-erase = 删除已完成文件中的姓名、IBAN 和附言
    .after-help =
        示例：
          fen batch erase SALARIES-2026-03 --data ./books
          fen batch erase SALARIES-2026-03 --item E2E-77 --data ./books

        存放的付款文件副本也一并删除。此后对账单不再显示这些文字；`fen batch result` 仍显示全部结果。
        付款本身保留在账务中，账务从不含这些文字。对于集群，还须在提交文件的机器上执行。
    .arg-MESSAGE-ID = { -message-id }
    .arg-item = 只删除此笔付款的文字，按端到端编号
    .arg-initiator = { -initiator }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }
    .arg-files = { -files }

help-fen-batch-encrypt = 加密存放的付款文件，包括以后的文件
    .after-help =
        示例：
          openssl rand -hex 32 > files.key
          fen batch encrypt --key files.key --data ./books
          fen batch encrypt --key-command 'vault kv get -field=key bank/files'       ./batches 中提交给集群的文件

        以后的命令从同一处读取密钥。密钥丢失则文件也丢失，但付款不会丢失：它们在账务中。
        更换密钥时，把新密钥插入文件首行，再次执行此命令，然后删除旧密钥。
    .arg-data = 存有付款文件的账务数据目录
    .arg-files = 存放付款文件的文件夹 [默认：./batches]
    .arg-key = 密钥文件：64 位十六进制数字；旧密钥可写在后面各行
    .arg-key-command = { -key-command }

help-fen-batch-standing = 定期指令：日终执行的定期付款和扣款
    .after-help =
        示例：
          fen batch standing create rents.csv --every month --by anna --data ./books
          fen batch standing list --data ./books
          fen batch standing cancel RENT-77 --by anna --data ./books
          fen batch standing erase RENT-77 --data ./books

        付款文件可用 `fen batch submit` 支持的任何格式。每笔明细成为一条指令，以明细编号命名，编号不能再次使用。
        在 CSV 和 NDJSON 中，贷款还款的金额可写 `due`：当日到期的全部款项，以账户余额为限。

        `fen day-end run` 以付款文件 STANDING-日期 执行当日的指令。对账单显示原文件中的收款人姓名和附言。

help-fen-batch-standing-create = 按文件中的明细设置定期指令
    .after-help =
        示例：
          fen batch standing create rents.csv --every month --by anna --data ./books
    .arg-FILE = 付款文件，可用 `fen batch submit` 支持的任何格式
    .arg-every = 频率：day、week 或 month，或其倍数，如 2weeks
    .arg-from = 首日，用于未写明日期的明细 [默认：下一营业日]
    .arg-until = 末日 [默认：直至取消]
    .arg-rules = { -rules }
    .arg-by = 设置人
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }
    .arg-files = { -files }

help-fen-batch-standing-list = 列出定期指令
    .after-help =
        示例：
          fen batch standing list --data ./books
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }
    .arg-files = { -files }

help-fen-batch-standing-cancel = 自下一营业日起取消定期指令
    .after-help =
        示例：
          fen batch standing cancel RENT-7 --by anna --data ./books
    .arg-NAME = 指令名称：其明细在文件中的编号
    .arg-by = 取消人
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }
    .arg-files = { -files }

help-fen-batch-standing-erase = 删除定期指令中的姓名和附言
    .after-help =
        示例：
          fen batch standing erase RENT-7 --data ./books

        已付款项的文字保留。可按日删除：fen batch erase STANDING-2026-03-05 --item RENT-7
    .arg-NAME = 指令名称：其明细在文件中的编号
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }
    .arg-files = { -files }

help-fen-bench = 压力测试：测量性能，然后核对账务

help-fen-bench-online = 在集群上测量随机客户的单笔请求，并与三个节点、一个分片的集群比较
    .after-help =
        示例：
          fen bench online
          fen bench online --nodes 9 --shards 9 --workload smallbank --json
          fen bench online --shards 3 --workload microloans --rate 500

        其他规模均与三个节点、一个分片的集群比较。被拒绝的操作按状态计数。
        退出码：0 表示账务与已确认的操作一致；1 表示不一致，此时不输出测量结果。
    .arg-nodes = 节点进程数，3 至 24
    .arg-shards = 分片数，每个分片有三个副本
    .arg-workload = 操作的组合
    .value-workload-payments = 两个客户之间的付款，其中 1% 余额不足
    .value-workload-described = 同样的付款，但作为多分录付款提交，并各带一条说明
    .value-workload-balances = 查询一位客户的两个账户
    .value-workload-smallbank = 余额查询、存款、取款、付款和关联转账，源自 SmallBank
    .value-workload-microloans = 向商户放款，以及从其他客户的账户还款
    .arg-rate = 每秒发出这么多操作，而不搜索延迟上限内的最高速率
    .arg-p99-ms = p99 延迟的上限
    .arg-duration = 每种速率的持续时间
    .arg-customers = 客户数，每个客户有两个账户
    .arg-connections = 连接数，每个连接同时最多有一个请求
    .arg-seed = 操作及其到达时间的随机种子
    .arg-data = 将账务数据保留在此目录中；目录必须是新的或空的

help-fen-cost = 按压力测试和价目表计算每账户每年的成本

help-fen-cluster = 建立和运维集群

help-fen-cluster-status =
    .arg-endpoint = { -endpoint }
    .arg-certificates = { -certificates }

help-fen-cluster-add-node =
    .arg-endpoint = { -endpoint }
    .arg-certificates = { -certificates }

help-fen-cluster-replace-node =
    .arg-endpoint = { -endpoint }
    .arg-certificates = { -certificates }

help-fen-cluster-drain =
    .arg-endpoint = { -endpoint }
    .arg-certificates = { -certificates }

help-fen-cluster-restart =
    .arg-endpoint = { -endpoint }
    .arg-certificates = { -certificates }

help-fen-cluster-remove-node =
    .arg-endpoint = { -endpoint }
    .arg-certificates = { -certificates }

help-fen-cluster-move-node =
    .arg-endpoint = { -endpoint }
    .arg-certificates = { -certificates }

help-fen-cluster-move-replica =
    .arg-endpoint = { -endpoint }
    .arg-certificates = { -certificates }

help-fen-cluster-rebalance = 在节点和可用区之间均衡副本和主节点，每次迁移一项
    .arg-dry-run = 只显示当前分布和迁移计划，不做更改
    .arg-pause = 完成当前迁移后暂停均衡
    .arg-resume = 从现在起自动均衡
    .arg-endpoint = { -endpoint }
    .arg-certificates = { -certificates }

help-fen-cluster-cancel-split = 取消尚未生效的分片拆分，所有客户留在原分片
    .arg-endpoint = { -endpoint }
    .arg-certificates = { -certificates }

help-fen-cluster-add-shard =
    .arg-endpoint = { -endpoint }
    .arg-certificates = { -certificates }

help-fen-cluster-transfer-leader =
    .arg-endpoint = { -endpoint }
    .arg-certificates = { -certificates }

help-fen-cluster-upgrade =
    .arg-endpoint = { -endpoint }
    .arg-certificates = { -certificates }

help-fen-cluster-backup =
    .arg-key-command = { -key-command }
    .arg-endpoint = { -endpoint }
    .arg-certificates = { -certificates }

help-fen-cluster-restore =
    .arg-key-command = { -key-command }

help-fen-cluster-archive =
    .arg-key-command = { -key-command }

help-fen-cluster-recover =
    .arg-endpoint = { -endpoint }
    .arg-certificates = { -certificates }

help-fen-cluster-follow =
    .arg-key-command = { -key-command }

help-fen-cluster-promote =
    .arg-endpoint = { -endpoint }
    .arg-certificates = { -certificates }

help-fen-cluster-switchover =
    .arg-endpoint = { -endpoint }
    .arg-certificates = { -certificates }

help-fen-cluster-fence =
    .arg-endpoint = { -endpoint }
    .arg-certificates = { -certificates }

help-fen-completions = 输出命令行补全脚本

help-fen-collections = 催收逾期贷款并报告资产质量：催收清单、催收记录、还款承诺、提醒、PAR、迁徙率和账龄曲线
    .after-help =
        示例：
          fen collections list --officer anna --days-min 31 --data ./books
          fen collections show 100 --data ./books
          fen collections promise 100 300.00 2026-04-10 --data ./books
          fen collections remind --branch north --letters outbox --data ./books
          fen collections quality --by branch --as-of 2026-03-31 --data ./books

help-fen-collections-list = 列出逾期贷款及借款人的联系方式，逾期最久的在前
    .after-help =
        示例：
          fen collections list --data ./books
          fen collections list --branch north --days-min 31 --days-max 90 --by-amount --data ./books
    .arg-days-min = 只看至少逾期这么多天的贷款
    .arg-days-max = 只看至多逾期这么多天的贷款
    .arg-product = 只看此贷款产品；可重复指定
    .arg-officer = 只看此客户经理的贷款；"" 表示未分配
    .arg-branch = 只看此网点的贷款；"" 表示未分配
    .arg-amount-min = 只看未还本金不少于此金额的贷款，如 500.00
    .arg-currency = --amount-min 的币种，ISO 4217 代码 [默认：贷款的币种]
    .arg-by-amount = 未还本金最多的在前
    .arg-written-off = 改为列出已核销但仍未收回的贷款
    .arg-limit = 每页的贷款笔数
    .arg-after = { -after }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-collections-due = 列出未来几天有应还款的贷款，最早到期的在前
    .after-help =
        示例：
          fen collections due --days 3 --officer anna --data ./books
    .arg-days = 包含营业日期之后的多少天
    .arg-product = 只看此贷款产品；可重复指定
    .arg-officer = 只看此客户经理的贷款；"" 表示未分配
    .arg-branch = 只看此网点的贷款；"" 表示未分配
    .arg-limit = 每页的贷款笔数
    .arg-after = { -after }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-collections-show = 查看一笔贷款的逾期情况、借款人联系方式、还款承诺和催收记录
    .after-help =
        示例：
          fen collections show 100 --data ./books
    .arg-LOAN = { -loan }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-collections-assign = 把贷款分配给客户经理和网点
    .after-help =
        示例：
          fen collections assign 100 101 --officer anna --branch north --data ./books
    .arg-LOAN = 贷款号
    .arg-officer = 客户经理；"" 表示取消
    .arg-branch = 网点；"" 表示取消
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-collections-note = 记录与借款人的一次联系。记录属于个人信息，随客户一并删除
    .after-help =
        示例：
          fen collections note 100 "Stall closed for a week; will pay on Friday" --author anna --data ./books
    .arg-LOAN = { -loan }
    .arg-TEXT = 记录内容
    .arg-author = 联系借款人的催收员
    .arg-id = 此记录的编号；有了它，重复执行只记一次 [默认：新编号]
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-collections-promise = 记录借款人的还款承诺。承诺日日结时标记为履约或违约
    .after-help =
        示例：
          fen collections promise 100 300.00 2026-04-10 --data ./books
    .arg-LOAN = { -loan }
    .arg-AMOUNT = { -loan-amount }
    .arg-DATE = 最迟还款日
    .arg-id = 此承诺的编号；有了它，重复执行只记一次 [默认：新编号]
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-collections-remind = 提醒所选贷款的借款人：在变更流中发布事件，并可生成提醒函
    .after-help =
        示例：
          fen collections remind --days-min 7 --letters outbox --data ./books
          fen collections remind --due-within 3 --data ./books

        每笔贷款每个营业日至多产生一个提醒事件，因此可以放心重复执行。
    .arg-days-min = 只看至少逾期这么多天的贷款
    .arg-days-max = 只看至多逾期这么多天的贷款
    .arg-product = 只看此贷款产品；可重复指定
    .arg-officer = 只看此客户经理的贷款；"" 表示未分配
    .arg-branch = 只看此网点的贷款；"" 表示未分配
    .arg-due-within = 提醒未来 N 天到期的还款，而不是逾期款项
    .arg-letters = 同时为每笔贷款生成 PDF 提醒函，写入此文件夹
    .arg-language = { -language }
    .arg-files = { -paper-files }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-collections-quality = 查看当前或以往月末的 PAR 30、PAR 90、回收率和发生额
    .after-help =
        示例：
          fen collections quality --by officer --data ./books
          fen collections quality --as-of 2026-03-31 --months 11 --data ./books

        PAR 30 是逾期超过 30 天的贷款的未还本金占全部未还本金的比例。回收率是当月收到的本息占当月首次到期本息的比例。
    .arg-months = 同时显示此前这么多个月末
    .arg-by = 分组方式
    .arg-as-of = 已日结的月末，如 2026-03-31 [默认：当前]
    .arg-product = 只看此贷款产品；可重复指定
    .arg-officer = 只看此客户经理的贷款；"" 表示未分配
    .arg-branch = 只看此网点的贷款；"" 表示未分配
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-collections-roll-rates = 查看贷款在一个月内在各逾期档之间的迁徙
    .after-help =
        示例：
          fen collections roll-rates --as-of 2026-03-31 --data ./books
    .arg-months = 同时显示此前这么多个月末
    .arg-by = 分组方式
    .arg-as-of = 已日结的月末，如 2026-03-31 [默认：当前]
    .arg-product = 只看此贷款产品；可重复指定
    .arg-officer = 只看此客户经理的贷款；"" 表示未分配
    .arg-branch = 只看此网点的贷款；"" 表示未分配
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-collections-vintages = 按账龄查看各月新放贷款的逾期和核销
    .after-help =
        示例：
          fen collections vintages --by product --data ./books
    .arg-by = 分组方式
    .arg-as-of = 已日结的月末，如 2026-03-31 [默认：当前]
    .arg-product = 只看此贷款产品；可重复指定
    .arg-officer = 只看此客户经理的贷款；"" 表示未分配
    .arg-branch = 只看此网点的贷款；"" 表示未分配
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-console = 打开网页控制台：给出一次性登录链接
    .arg-certificates = { -account-certificates }

help-fen-customer = 查看客户的姓名、账户、存款、贷款和限额；也可用选项先修改姓名、联系方式、状态和限额
    .after-help =
        示例：
          fen customer 1001 --data ./books
          fen customer 1001 --name 'Wang Wei' --phone '138 0013 8000' --data ./books
          fen customer import customers.csv --data ./books
          fen customer find wang --data ./books
          fen customer 1001 --level 2 --day-max 10000.00 --data ./books
          fen customer 1001 --state deceased --data ./books

        限额适用于客户同一币种的全部账户合计；账户之间互转不受限。姓名和联系方式存放在账务之外的客户档案中：
        docs/customers.md。--reference 关联本行的其他系统。--day-max none 可取消限额，其他限额也一样。
        仍有余额或欠款的客户不能销户。

        客户号是账号的高位部分；短账号自成一个客户。在集群中，授信额度在提款后才显示。
        退出码：0 客户有账户或姓名，1 两者都没有。
    .arg-CUSTOMER = 客户号，或客户的任一账号
    .arg-name = 客户姓名；空文本删除该项，以下各项相同
    .arg-other-name = 其他文字的姓名，或曾用名
    .arg-identity = 证件号码或登记号
    .arg-address = 通信地址
    .arg-phone = 电话
    .arg-email = 电子邮箱
    .arg-notes = 备注
    .arg-state = 状态：active 正常；blocked 止付、deceased 已故（只收不付）；closed 已销户（不收不付）
    .arg-level = 身份识别等级，按本行的编号
    .arg-currency = 限额的币种 [默认：账户的币种，若只有一种]
    .arg-day-max = 每日对外付款限额，如 10000.00；`none` 取消限额
    .arg-year-max = 每年对外付款限额（日历年）
    .arg-balance-max = 全部账户合计的余额上限
    .arg-owed-max = 账户透支和贷款合计的欠款上限
    .arg-shares-facts = 客户是否同意共享数据
    .arg-reference = 客户在本行其他系统中的编号
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-customer-erase = 销毁密钥，永久删除客户的姓名、地址和联系方式
    .after-help =
        示例：
          fen customer erase 1001 --data ./books

        客户须没有余额和贷款。账户和付款仍以客户号保留在账务中。
        较早的备份在被删除前仍保留该姓名。在终端上执行时会先询问。
        退出码：0 已删除，1 被拒绝。
    .arg-CUSTOMER = 客户号，或客户的任一账号
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-customer-find = 按姓名的任意部分、证件号码或电话查找客户
    .after-help =
        示例：
          fen customer find wang wei --data ./books
          fen customer find 王 --endpoint 127.0.0.1:7001 --certificates fen-dev

        退出码：0 已找到，1 没有找到。
    .arg-TEXT = 姓名的一部分，顺序不限
    .arg-limit = { -limit }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-customer-import = 从 CSV 录入或更新客户资料
    .after-help =
        示例：
          fen customer import customers.csv --data ./books

        文件须有客户号和姓名两列；如有地址、证件号码、电话、电子邮箱和备注也会录入。
        列名可用常见的英文、中文或德文：'customer number'、'客户号'、'name'、'姓名'。空单元格不作更改，因此同一文件可重复导入。
        姓名只存入客户档案，不进入账务：docs/customers.md。
        退出码：0 全部录入，1 有的行被拒绝。
    .arg-FILE = CSV 文件；- 表示标准输入
    .arg-encoding = 文本编码，如 gb18030 [默认：UTF-8，除非文件另有说明]
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-customer-restore = 恢复早期版本单独写出的客户档案备份
    .after-help =
        示例：
          fen customer restore /backup/customers --keys /safe/customers --data ./books

        备份之后的更改会保留。对于集群，请指定一个已停止的节点的数据目录：它恢复运行后会告知其他节点。
    .arg-FOLDER = 存放姓名和联系方式的文件夹，以各客户的密钥加密
    .arg-keys = 存放客户密钥的文件夹
    .arg-key = 用此文件中的密钥解密密钥副本：64 位十六进制数字
    .arg-data = 数据目录

help-fen-day-end = 日结营业日期，或查看当前营业日期
    .after-help =
        示例：
          fen day-end status --data ./books
          fen day-end run --data ./books
          fen day-end run --through 2026-03-31 --data ./books
          fen day-end run --endpoint 127.0.0.1:7001 --certificates fen-dev

        日终先执行当日的付款文件和定期指令，然后对到期贷款扣款和出账，更新逾期、五级分类和拨备，
        将存款利息入账，并把营业日期推进到下一日。

        可以中断后重复执行。日结后不能重新打开：晚于今天（按本地时区）的日子会被拒绝。
        退出码：0 已日结，1 不能日结（已日结，或过于靠后），3 账务无法打开。

help-fen-day-end-run = 日结营业日期，或直到某日的所有日子
    .after-help =
        示例：
          fen day-end run --data ./books
          fen day-end run --through 2026-03-31 --data ./books
    .arg-through = 日结到哪一天 [默认：营业日期]
    .arg-allow-future = 允许日结晚于今天的日子，用于测试和模拟。`FEN_ALLOW_FUTURE=1` 对任何命令或服务器有同样效果
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }
    .arg-files = { -files }
    .arg-rules = 定期指令的处理规则，TOML 格式；说明见 ops/examples/batch.toml

help-fen-day-end-status = 查看营业日期和最近日结的日子
    .after-help =
        示例：
          fen day-end status --data ./books
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-decide = 评审贷款申请：每行读取一个 JSON 申请，逐一输出决策
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-decision = 查询已记录的信贷决策，并验证可以重现

help-fen-decision-check =
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-decision-show =
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-decision-withdraw =
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-deposit = 计息账户：储蓄、活期、定期存款
    .after-help =
        示例：
          fen deposit product savings.toml --data ./books
          fen deposit open 1001 --product 201 --data ./books
          fen deposit show 1001 --data ./books
          fen deposit interest 1001 --daily --data ./books
          fen deposit sweep 1001 --to 1002 --ceiling 5000.00 --floor 1000.00 --data ./books
          fen deposit value 1001 7001 --on 2026-11-03 --data ./books
          fen deposit reactivate 1001 --data ./books
          fen deposit close 1001 --data ./books

        `fen day-end run` 在产品规定的结息日将利息入账。产品文件含 `fen interest` 的字段、编号和币种，
        金额须带小数点；见 docs/deposit-terms.md。
        退出码：0 已完成，1 被拒绝或未找到，3 账务无法打开。

help-fen-deposit-product = 使存款产品或其新版本生效
    .after-help =
        示例：
          fen deposit product savings.toml --data ./books
    .arg-FILE = 产品文件，TOML 格式
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-deposit-open = 账户从今日起开始计息
    .after-help =
        示例：
          fen deposit open 1001 --product 201 --data ./books
    .arg-ACCOUNT = { -deposit-account }
    .arg-product = 存款产品编号
    .arg-renew = 定期存款到期自动续存
    .arg-on = 营业日期；仅用于尚无营业日期的银行 [默认：今日]
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-deposit-close = 将已计利息入账，账户停止计息
    .after-help =
        示例：
          fen deposit close 1001 --data ./books
    .arg-ACCOUNT = { -deposit-account }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-deposit-value = 更改转账的起息日，并更正利息
    .after-help =
        示例：
          fen deposit value 1001 7001 --on 2026-11-03 --data ./books
    .arg-ACCOUNT = { -deposit-account }
    .arg-TRANSFER = 转账号，见 `fen statement`
    .arg-on = 新起息日
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-deposit-sweep = 每日日终自动划转：超出上限的资金转入储蓄账户，低于下限时转回
    .after-help =
        示例：
          fen deposit sweep 1001 --to 1002 --ceiling 5000.00 --floor 1000.00 --data ./books
    .arg-ACCOUNT = 要划转的账户，如活期账户
    .arg-to = 另一账户，如储蓄账户
    .arg-ceiling = 余额超出此数的部分转入另一账户
    .arg-floor = 余额低于此数时从另一账户补足，以其余额为限
    .arg-end = 停止划转
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-deposit-reactivate = 激活休眠账户，使其可以付款
    .after-help =
        示例：
          fen deposit reactivate 1001 --data ./books
    .arg-ACCOUNT = { -deposit-account }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-deposit-interest = 查看账户利息的计算过程：余额、天数和利率
    .after-help =
        示例：
          fen deposit interest 1001 --data ./books
          fen deposit interest 1001 --daily --from 2026-10-01 --to 2026-12-31 --data ./books

        不指定日期时显示最近一次结息及此后的应计利息。每行为 余额 × 利率 × 天数 ÷ 全年天数。
        入账金额按产品规定舍入。
    .arg-ACCOUNT = { -deposit-account }
    .arg-daily = 每日单独一行
    .arg-from = 利息入账的起始营业日期
    .arg-to = 利息入账的截止营业日期（含当日）
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-deposit-show = 查看账户的存款条款和利息
    .after-help =
        示例：
          fen deposit show 1001 --data ./books
    .arg-ACCOUNT = { -deposit-account }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-demo = 演示：付款、预留、用途限制、应收账款、信贷决策、故障恢复、集群、贷款

help-fen-dev = 在本机运行测试集群

help-fen-exec = 从标准输入逐行执行 JSON 命令，逐行输出结果
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-export = 以 CSV 导出转账、账户、贷款、分期、存款或客户；或以 JSON 导出贷款的全部历史
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }
    .arg-by = --from 和 --to 按哪个日期筛选
    .arg-out = { -out }
    .value-by-booked = 记账日
    .value-by-value = 起息日

help-fen-feed = 以 JSON 逐行输出变更：新账户、转账及账务的其他变更
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }
    .arg-ledger = 只统计此币种：ISO 4217 数字代码，如 156

help-fen-gl = 总账：日记账、资产负债表、利润表、期末结账、外币、对账
    .after-help =
        示例：
          fen gl chart chart.toml --data ./books
          fen gl day 2026-12-31 --data ./books > journal.csv
          fen gl balance-sheet 2026-12-31 --data ./books
          fen gl income 2026-01-01 2026-12-31 --data ./books
          fen gl close 2026-11 --data ./books
          fen gl close 2026 --data ./books

        会计科目表为当前文件夹中的 chart.toml，除非用 --chart 另行指定。ops/examples/gl 有两个示例。

help-fen-gl-chart = 检查会计科目表：账务中的一切都须恰好归入一个科目
    .after-help =
        示例：
          fen gl chart ops/examples/gl/small-bank.toml
          fen gl chart chart.toml --data ./books
          fen gl chart chart.csv --endpoint 127.0.0.1:7001 --certificates fen-dev

        每个科目有编号、名称和类别（asset 资产、liability 负债、equity 权益、income 收入、expense 支出），
        并列出其包含的账户代码和贷款产品的控制账户。不指定 --data 或 --endpoint 时只检查文件本身。
        退出码：0 一切都恰好归入一个科目，1 有的没有归入或归入多个，会一一指出。
    .arg-FILE = { -file }
    .arg-encoding = CSV 科目表的文本编码，如 gb18030 [默认：UTF-8，除非文件另有说明]
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-gl-day = 为本行会计系统生成已日结日子的日记账，CSV 或 JSON 格式
    .after-help =
        示例：
          fen gl day 2026-12-31 --data ./books --out 2026-12-31.csv
          fen gl day 2026-12-31 --data ./books --json
          fen gl day 2026-12-31 --chart ops/examples/gl/small-bank.toml --endpoint 127.0.0.1:7001 --certificates fen-dev

        `entry` 编号相同的各行借贷平衡。`date` 是分录计入的日子：日记账当日，补记分录（`fen gl adjust`）则为更早的日子。
        CSV 中金额以元表示，JSON 中以最小货币单位（分）表示。日记账会与当日前后的试算平衡表核对，每次生成的内容相同。
        退出码：0 已生成，1 该日尚未日结、科目表有缺漏或核对不符。
    .arg-DATE = 营业日期，须已日结
    .arg-chart = { -file }
    .arg-encoding = { -chart-encoding }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }
    .arg-out = { -out }

help-fen-gl-balance-sheet = 打印某日日终的资产负债表；营业日期当日则为当前
    .after-help =
        示例：
          fen gl balance-sheet 2026-12-31 --data ./books
          fen gl balance-sheet 2026-12-31 --previous --data ./books
          fen gl balance-sheet 2026-12-31 --detail 1310 --data ./books
          fen gl balance-sheet 2026-12-31 --rates rates.csv --endpoint 127.0.0.1:7001 --certificates fen-dev

        各币种单独平衡。未结账年度的损益列在权益中。客户透支账户属于资产：科目表中没有为其指定科目（`overdrawn`）时单列一行。
        退出码：0 资产负债表平衡，1 不平衡，或科目表有缺漏。
    .arg-DATE = 营业日期
    .arg-chart = { -file }
    .arg-encoding = { -chart-encoding }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }
    .arg-rates = 按此汇率全部折算为本位币：CSV，含 currency 和 rate 列
    .arg-detail = 列出此科目所含的账户，并给出查看其转账的命令
    .arg-previous = 同时显示上年同期数
    .arg-limit = 配合 --detail：最多列出多少个账户

help-fen-gl-income = 打印某期间的利润表
    .after-help =
        示例：
          fen gl income 2026-01-01 2026-12-31 --data ./books
          fen gl income 2026-01-01 2026-12-31 --previous --data ./books
          fen gl income 2026-12-01 2026-12-31 --detail 4010 --data ./books

        含首尾两日。年终结转分录不计入，因此结账前后报表相同。
        退出码：0 已打印，1 科目表有缺漏。
    .arg-FROM = { -from }
    .arg-TO = { -to }
    .arg-chart = { -file }
    .arg-encoding = { -chart-encoding }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }
    .arg-rates = 按此汇率全部折算为本位币：CSV，含 currency 和 rate 列
    .arg-detail = 列出此科目所含的账户，并给出查看其转账的命令
    .arg-previous = 同时显示上年同期数
    .arg-limit = 配合 --detail：最多列出多少个账户

help-fen-gl-close = 月末、季末或年末结账，此后不能再计入该期间；年度损益转入未分配利润
    .after-help =
        示例：
          fen gl close 2026-11 --data ./books
          fen gl close 2026-Q4 --data ./books
          fen gl close 2026 --data ./books --preview
          fen gl close 2026 --data ./books
          fen gl close 2026-04..2027-03 --data ./books
          fen gl close 2026 --rates rates.csv --endpoint 127.0.0.1:7001 --certificates fen-dev

        期间的最后一日须已日结（`fen day-end run`）。`fen gl reopen` 可重新允许倒起息和补记（`fen gl adjust`）。

        会计年度从一月开始，或从科目表中 `year_begins` 所写的月份开始；2026 指始于 2026 年的年度。
        写明首月和末月时长度不限。收入和支出转入未分配利润，在当前营业日期入账。
        可以安全地重复执行：届时结转上次以后补记的分录。外币损益并入外汇头寸，按 --rates 中各日汇率折算后转入未分配利润。
        有外汇头寸时须有汇率：期末缺少的外汇重估会先行入账。余额方向异常的科目会列出。
        退出码：0 已结账，1 不能结账。
    .arg-PERIOD = 期间，如 2026-11、2026-Q4、2026 或 2026-04..2027-03
    .arg-chart = { -file }
    .arg-encoding = { -chart-encoding }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }
    .arg-rates = 全年各日的汇率：CSV，含 currency、rate 和 date 列 [默认：`fen gl rates` 存入的汇率]
    .arg-preview = 只显示将要入账的内容，不入账

help-fen-gl-post = 录入有多行分录和摘要的手工记账凭证
    .after-help =
        示例：
          fen gl post --debit 53=800.00 --debit 54=200.00 --credit 1=1000.00 --narrative "Rent and power for March" --id 700 --data ./books
          fen reverse 700 --data ./books

        各行在营业日期全部入账或全部不入账。`fen reverse` 加凭证编号可整笔冲正。权限启用时，两者都由第二人审批。
        退出码：0 已入账，1 被拒绝。
    .arg-debit = 借记的账户和金额，如 53=800.00；每行指定一次
    .arg-credit = 贷记的账户和金额；每行指定一次
    .arg-narrative = 摘要，最多 140 个字符
    .arg-id = 此凭证的编号；有了它，重复执行只记一次 [默认：新编号，入账后显示]
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-gl-vouchers = 列出一段期间的手工记账凭证
    .after-help =
        示例：
          fen gl vouchers 2026-03-01 2026-03-31 --data ./books
    .arg-FROM = { -from }
    .arg-TO = { -to }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-gl-funder = 逐笔贷款列出出资方的月度对账单，并收取贷款服务费
    .after-help =
        示例：
          fen gl funder 105 900001 2026-11 --data ./books
          fen gl funder 105 900001 2026-11 --fee 1.5 --income 41 --data ./books

        请在当月最后一次日终之后、`fen gl close` 之前收取服务费。每月只收一次，可以安全地重复执行。
    .arg-PRODUCT = 贷款产品
    .arg-FUNDER = 出资方在产品中的编号
    .arg-MONTH = 月份，如 2026-11
    .arg-fee = 按当月为出资方收回金额的此百分比收费
    .arg-income = 贷记服务费的本行账户
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-gl-adjust = 补记计入已日结日子的分录，如审计调整
    .after-help =
        示例：
          fen gl reopen 2026-12 --data ./books
          fen gl adjust 2026-12-31 53 2801 5000.00 --data ./books
          fen gl close 2026 --data ./books

        分录在营业日期入账，并计入 DATE 所在期间的报表。该期间须允许补记：权限启用时，`fen gl reopen` 由第二人审批。
        若该年度已结账，请再次结账：新增部分转入未分配利润。
        退出码：0 已入账，1 被拒绝。
    .arg-DATE = 分录计入的已日结日子
    .arg-DEBIT = 借方账户
    .arg-CREDIT = 贷方账户
    .arg-AMOUNT = { -amount }
    .arg-id = 此分录的编号；有了它，重复执行只记一次 [默认：新编号，入账后显示]
    .arg-chart = { -file }
    .arg-encoding = { -chart-encoding }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-gl-reopen = 重新打开已结账的月、季或年及其后各期，允许倒起息分录
    .after-help =
        示例：
          fen gl reopen 2026-11 --data ./books
          fen gl reopen 2026-04..2027-03 --data ./books
          fen gl reopen 2026-Q4 --endpoint 127.0.0.1:7001 --certificates fen-dev

        权限启用时须由第二人审批：`fen approve`。已有分录不变，已日结的日子也不会重新打开。
        退出码：0 已重新打开，1 该期间没有结账。
    .arg-PERIOD = 期间，如 2026-11、2026-Q4 或 2026
    .arg-chart = { -file }
    .arg-encoding = { -chart-encoding }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-gl-positions = 查看本行各外币头寸及其成本
    .after-help =
        示例：
          fen gl positions --data ./books
          fen gl positions --endpoint 127.0.0.1:7001 --certificates fen-dev

        头寸为本行持有的外币减去所欠的外币，不含当年的外币收入和支出：它们单独列示，年终结账时并入。
        `fen gl revalue --preview` 显示两者的现值。
    .arg-chart = { -file }
    .arg-encoding = { -chart-encoding }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-gl-rates = 将汇率存入账本，并列出各币种的最新汇率
    .after-help =
        示例：
          fen gl rates rates.csv --margin 0.5 --data ./books
          fen gl rates --data ./books

        付款、重估和结账都使用这些汇率。每一行替换同一币种、同一日期的汇率，已结账的期间除外。可以安全地重复执行。
        退出码：0 已完成，1 被拒绝。
    .arg-FILE = CSV，含 currency、rate 和 date 列
    .arg-margin = 按这些汇率兑换时的本行价差（%）
    .arg-chart = { -file }
    .arg-encoding = { -chart-encoding }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-gl-revalue = 按当日汇率重估全部外汇头寸，并将损益入账
    .after-help =
        示例：
          fen gl revalue --rates rates.csv --data ./books --preview
          fen gl revalue --rates rates.csv --data ./books
          fen gl revalue --rates rates.csv --on 2026-12-31 --data ./books

        汇率文件每行如 USD,7.1054。可选列 `per` 表示汇率所对应的单位数，`date` 表示生效日：取不晚于营业日期的最新汇率。
        分录在营业日期入账，因此请在日终之前重估。外币收入按当日汇率计，此后的价值变动计为损益。可以安全地重复执行。
        退出码：0 已完成，1 缺少汇率。
    .arg-chart = { -file }
    .arg-encoding = { -chart-encoding }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }
    .arg-rates = 汇率：CSV，含 currency 和 rate 列 [默认：`fen gl rates` 存入的汇率]
    .arg-on = 按此已日结日子的日终重估，以补记分录入账：见 `fen gl adjust` [默认：营业日期]
    .arg-preview = 只显示将要入账的内容，不入账

help-fen-gl-exchange = 外币兑换：从一种币种的账户付到另一种币种的账户
    .after-help =
        示例：
          fen gl exchange 1001 1002 1000.00 --rates rates.csv --margin 0.5 --data ./books
          fen gl exchange 1001 1002 1000.00 --rates rates.csv --preview --data ./books

        与 `fen pay` 一样，借记 FROM，贷记 TO。用本行现金买入美元时，FROM 是本行的美元账户，金额以美元表示。
        价差会显示，并单独记入一个账户。全部分录同时入账，或都不入账。指定 --id 时，重复执行只兑换一次。
        退出码：0 已完成，1 被拒绝。
    .arg-FROM = { -gl-from }
    .arg-TO = 收款账户，为另一种币种
    .arg-AMOUNT = 金额，以付款账户的币种表示，如 250.00
    .arg-chart = { -file }
    .arg-encoding = { -chart-encoding }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }
    .arg-rates = 汇率：CSV，含 currency 和 rate 列 [默认：`fen gl rates` 存入的汇率]
    .arg-margin = 本行价差（%）[默认：汇率的价差；文件中的汇率为 0]
    .arg-id = 此笔兑换的编号；有了它，重复执行只兑换一次 [默认：新编号，兑换后显示]
    .arg-preview = 只显示兑换所得金额，不入账

help-fen-gl-reconcile = 存放同业对账：将对方银行的对账单与本行账户核对，列出双方未达账项
    .after-help =
        示例：
          fen gl reconcile 1101 statement.xml --data ./books
          fen gl reconcile 1101 december/*.sta --days 3 --endpoint 127.0.0.1:7001 --certificates fen-dev
          fen gl reconcile 1101 all-accounts.sta --statement-of DE89370400440532013000 --data ./books
          fen gl reconcile 1101 statement.csv --map bank.toml --data ./books

        文件中有多个账户的对账单时，用 --statement-of 指定。CSV 须有映射文件，与 `fen import` 相同。
        先按参考号和金额匹配，否则按 --days 天内的相同金额匹配。未达账项可解释双方余额之差。
        退出码：0 没有未达账项，1 有未达账项，或对账单不完整。
    .arg-ACCOUNT = 本行的存放同业账户
    .arg-FILE = 对方银行的对账单（camt.053 或 MT940；CSV 须配合 --map）
    .arg-statement-of = 对方银行对账单上的账号，用于文件中有多个账户时
    .arg-map = CSV 对账单的映射文件，与 `fen import` 相同
    .arg-encoding = camt.053 和 MT940 文件的文本编码，如 gb18030 [默认：UTF-8，除非文件另有说明]
    .arg-days = 相同金额的两笔分录最多可相隔多少天
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-hold = 冻结账户资金：依法院要求，或直至各方同意解除
    .after-help =
        示例：
          fen hold place 7001 --reference 5 6000.00 --released-by 1001 --released-by 1002 --data ./books
          fen hold release 7001 --reference 5 --by 1001 --data ./books
          fen hold place 1001 --reference 20260817 --data ./books

        `fen rule show` 列出账户的冻结资金。
        退出码：0 已完成，1 被拒绝，3 账务无法打开。

help-fen-hold-place = 冻结一笔金额，或全部余额
    .after-help =
        示例：
          fen hold place 7001 --reference 5 6000.00 --released-by 1001 --data ./books
    .arg-ACCOUNT = { -deposit-account }
    .arg-AMOUNT = 金额，如 6000.00 [默认：全部余额]
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }
    .arg-reference = 此冻结的编号，如法院文书号
    .arg-released-by = 解除冻结须征得其持有人同意的账户；可多次指定

help-fen-hold-release = 解除冻结，或登记一方的同意
    .after-help =
        示例：
          fen hold release 7001 --reference 5 --by 1001 --data ./books
    .arg-ACCOUNT = { -deposit-account }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }
    .arg-left = 继续冻结的金额，如 500.00 [默认：无]
    .arg-reference = 冻结编号
    .arg-by = 表示同意的持有人的账户（如解除需要同意）

help-fen-import = 导入银行的 CSV 文件；可以中断和重复执行，每行只入账一次
    .arg-preview = 用于贷款：列出与原系统数据的差异，不作任何更改
    .arg-compare = 用于贷款：将账务与该日（最近已日终的一天）日终的贷款文件比对
    .arg-encoding = 配合 --guess：文件的文本编码，如 gb18030 [默认：UTF-8，除非文件另有说明]
    .arg-data = 账务数据目录；不存在时新建
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-init = 建立初始银行：会计科目表、内部账户、示例产品和营业日

help-fen-interbank = 与其他银行收付款

help-fen-interest = 按 JSON 格式的条款和收支计算存款的利息入账
    .after-help =
        示例：
          fen interest <<'END'
        {"  "}{"{"}"currency": "CNY", "opened_on": "2026-01-05", "through": "2026-07-01",
           "movements": [{"{"}"on": "2026-01-05", "amount": "10000.00"{"}"}, {"{"}"on": "2026-04-10", "amount": "-4000.00"{"}"}],
           "annual_rate": "0.35", "day_count": "act/360",
           "posting": {"{"}"every": "quarter", "last_day": 20, "booked": "next_day"{"}"}{"}"}
          END

        金额（元）和利率（%）都是字符串。`through` 是停止计息的首日；届时尚未入账的利息在当日入账。

        可选字段：tiers [{"{"}above, annual_rate{"}"}]、tier_rule (whole_balance|by_parts)、changes [{"{"}on, annual_rate 或 tiers{"}"}]、
        change_rule (by_days|rate_of_posting_day)、balance (end_of_day|average|lowest_from_10th|half_months)、
        minimum {"{"}amount, by: day|average{"}"}、day_count (act/365, ..., 30/360, months)、
        compounding (none|daily|monthly|quarterly|half_yearly|yearly|when_posted)、rounding {"{"}mode, to, each: posting|day|tier{"}"}、whole_units、
        overdraft {"{"}annual_rate, free, charged: beyond_free|all_beyond_free{"}"}、withholding {"{"}percent, rounding{"}"} 或其列表、
        introductory {"{"}months, annual_rate 或 tiers{"}"}、backdated (rebook|correct_now)、
        posting {"{"}every: day|week|month|quarter|half_year|year|end, last_day, booked: last_day|next_day, year_ends_in{"}"}。
        定期存款：term {"{"}months 或 matures_on{"}"}、closed_on、
        early {"{"}way: other_rate|lost_days|rate_cut|rate_of_time_held, annual_rate, less, days, part, held_rates [{"{"}months, annual_rate{"}"}]{"}"}、
        after_maturity {"{"}annual_rate, on: deposit|deposit_and_interest{"}"}。说明见 docs/deposit-terms.md。
    .arg-table = 以表格输出，而不是 JSON
    .arg-breakdown = 同时显示每次入账的计算过程：余额、天数和利率
    .arg-daily = 配合 --breakdown：每日单独一行

help-fen-loan = 查看贷款：状态、五级分类、欠款和分期
    .after-help =
        示例：
          fen loan 5 --data ./books
          fen loan list 1001 --data ./books
          fen loan disburse 1001 30000.00 --product 102 --annual-rate 12 --periods 12 --data ./books
          fen loan repay 5 2150.00 --data ./books
          fen loan write-off 5 --data ./books
          fen loan 0193b1f0-7a4e-7000-8000-000000000005 --data ./books --json
          fen loan 5 --endpoint 127.0.0.1:7001 --certificates fen-dev

        退出码：0 已找到，1 没有这笔贷款，3 账务无法打开。
    .arg-LOAN = 贷款号：十进制、0x 十六进制或 UUID
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-loan-list = 列出账户的贷款和授信额度
    .after-help =
        示例：
          fen loan list 1001 --data ./books
    .arg-ACCOUNT = 借款人账户
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-loan-disburse = 发放贷款，或在已有贷款上再次提款
    .after-help =
        示例：
          fen loan disburse 1001 30000.00 --product 102 --annual-rate 12 --periods 12 --data ./books
          fen loan disburse 1001 500.00 --product 102 --loan 5 --data ./books             再次提款

        只填写产品未规定的条款。
        退出码：0 已放款，1 被拒绝。
    .arg-ACCOUNT = 借款人账户
    .arg-AMOUNT = 金额，如 30000.00
    .arg-product = 贷款产品编号
    .arg-loan = 贷款号 [默认：新编号，放款后显示]
    .arg-annual-rate = 年利率（%）
    .arg-daily-rate = 日利率（%）
    .arg-periods = 期数
    .arg-on = { -on }
    .arg-id = { -id }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-loan-repay = 归还贷款：先还逾期，再还到期，然后还以后各期
    .after-help =
        示例：
          fen loan repay 5 2150.00 --data ./books
          fen loan repay 5 due --data ./books             今日到期的全部款项
          fen loan repay 5 all --data ./books             提前结清贷款
          fen loan repay 5 2150.00 --from 1002 --data ./books

        不指定 --from 时从借款人账户付款。还清今日全部欠款即结清贷款。
        退出码：0 已还款，1 被拒绝。
    .arg-LOAN = { -loan }
    .arg-AMOUNT = 金额，如 2150.00；`due` 表示今日到期款项；`all` 表示全部结清
    .arg-from = { -gl-from }
    .arg-on = { -on }
    .arg-id = { -id }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-loan-prepay = 提前还款：按产品规定，以后各期保持不变、减少期数或减少每期金额
    .after-help =
        示例：
          fen loan prepay 5 5000.00 --data ./books
          fen loan prepay 5 5000.00 --from 1002 --data ./books

        不指定 --from 时从借款人账户付款。`fen loan repay 5 all` 可全部结清。
        退出码：0 已还款，1 被拒绝。
    .arg-LOAN = { -loan }
    .arg-AMOUNT = { -loan-amount }
    .arg-from = { -gl-from }
    .arg-on = { -on }
    .arg-id = { -id }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-loan-refund = 退还客户的多还款
    .after-help =
        示例：
          fen loan refund 5 --data ./books
          fen loan refund 5 10.00 --data ./books

        款项退到借款人账户。
        退出码：0 已退还，1 被拒绝。
    .arg-LOAN = { -loan }
    .arg-AMOUNT = 金额，如 10.00 [默认：全部多还款]
    .arg-on = { -on }
    .arg-id = { -id }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-loan-charge = 对贷款收取费用或罚息
    .after-help =
        示例：
          fen loan charge 5 20.00 --data ./books
          fen loan charge 5 20.00 --kind penalty --due-on 2026-04-01 --data ./books

        `fen loan waive` 可予以减免。
        退出码：0 已收取，1 被拒绝。
    .arg-LOAN = { -loan }
    .arg-AMOUNT = { -loan-amount }
    .arg-kind = 收取的类型
    .arg-due-on = 到期日 [默认：起息日]
    .arg-on = { -on }
    .arg-id = { -id }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }
    .value-kind-fee = 服务费用
    .value-kind-penalty = 逾期罚息

help-fen-loan-waive = 减免贷款的费用、罚息、利息或本金
    .after-help =
        示例：
          fen loan waive 5 20.00 --data ./books
          fen loan waive 5 3.10 --kind penalty --data ./books
          fen loan waive 5 500.00 --kind principal --data ./books

        启用权限控制时，减免利息或本金需要复核。
        退出码：0 已减免，1 被拒绝。
    .arg-LOAN = { -loan }
    .arg-AMOUNT = { -loan-amount }
    .arg-kind = 减免的类型
    .arg-on = { -on }
    .arg-id = { -id }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }
    .value-kind-fee = 服务费用
    .value-kind-penalty = 逾期罚息
    .value-kind-interest = 已结计但未还的利息
    .value-kind-principal = 本金：先减免已到期部分，再减免其余部分

help-fen-loan-settle = 协议结清贷款：收取约定金额，减免其余欠款
    .after-help =
        示例：
          fen loan settle 5 6000.00 --data ./books
          fen loan settle 5 6000.00 --from 1002 --data ./books

        启用权限控制时需要复核。
        退出码：0 已结清，1 被拒绝。
    .arg-LOAN = { -loan }
    .arg-AMOUNT = { -loan-amount }
    .arg-from = { -gl-from }
    .arg-on = { -on }
    .arg-id = { -id }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-loan-correct = 更正错误的利率、费用或还款：先预览每笔贷款的差额，再入账
    .after-help =
        示例：
          fen loan correct --product 102 --annual-rate 12 --from 2026-04-01 --data ./books
          fen loan correct --product 102 --annual-rate 12 --from 2026-04-01 --approve 1 --letters outbox --data ./books
          fen loan correct --payment 7001 --to-loan 6 --data ./books

        不加 --approve 时不作任何更改。
        退出码：0 已预览或已入账，1 有贷款被拒绝或等待复核。
    .arg-loan = 只更正这些贷款，以逗号分隔
    .arg-product = 只更正此产品的贷款
    .arg-branch = 只更正此网点的贷款
    .arg-disbursed-from = 只更正在此日或之后首次放款的贷款
    .arg-disbursed-to = 只更正在此日或之前首次放款的贷款
    .arg-annual-rate = 正确的年利率（%）
    .arg-daily-rate = 正确的日利率（%）
    .arg-fee = 每笔贷款被误收的费用
    .arg-from = 正确利率的起始日，或收费的日期
    .arg-payment = 贷款或起息日有误的还款
    .arg-to-loan = 该还款应归属的贷款
    .arg-on = 该还款正确的起息日
    .arg-reverse = 冲正此编号的利率或费用更正
    .arg-approve = 以此新编号将更正入账；重复执行会补完更正，不会重复入账
    .arg-letters = 为每笔已更正的贷款生成 PDF 通知函，写入此文件夹
    .arg-language = { -language }
    .arg-files = { -paper-files }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-loan-quote = 试算今天或未来某日结清贷款所需的金额
    .after-help =
        示例：
          fen loan quote 5 --data ./books
          fen loan quote 5 --on 2026-06-30 --data ./books

        试算假定该日之前不还款。
        退出码：0 已试算，1 被拒绝。
    .arg-LOAN = { -loan }
    .arg-on = 结清日期 [默认：营业日]
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-loan-reprice = 对一个产品的全部存量贷款重定价：设置新的基准利率或固定利率
    .after-help =
        示例：
          fen loan reprice 102 --reference 3.1 --from 2026-07-01 --data ./books
          fen loan reprice 102 --annual-rate 9.5 --from 2026-07-01 --data ./books

        此命令登记产品的新版本，贷款在该日的日终调整。
        退出码：0 已登记，1 被拒绝。
    .arg-PRODUCT = 贷款产品的编号
    .arg-reference = 浮动利率的新基准年利率（%）；各笔贷款的加点不变
    .arg-annual-rate = 新的固定年利率（%）
    .arg-daily-rate = 新的固定日利率（%）
    .arg-from = 新利率的起始日
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-loan-reschedule = 调整还款计划：移动到期日、更改利率或期数，或重新分摊全部欠款
    .after-help =
        示例：
          fen loan reschedule 5 --due 2026-04-01 --to 2026-04-15 --data ./books
          fen loan reschedule 5 --rate 9.5 --data ./books
          fen loan reschedule 5 --periods 24 --data ./books
          fen loan reschedule 5 --first-due-on 2026-06-01 --periods 24 --data ./books     全部欠款重新分 24 期偿还
          fen loan reschedule 5 --spread-overdue --data ./books
          fen loan reschedule 5 --periods 24 --preview --data ./books

        重新分摊欠款的贷款会列入观察：docs/loans.md。
        退出码：0 已调整，1 被拒绝。
    .arg-LOAN = { -loan }
    .arg-due = 要移动的到期日；以后各期的到期日随之移动
    .arg-to = 移动到哪一天
    .arg-rate = 新利率（%），与原贷款一样按年或按日
    .arg-periods = 新期数
    .arg-first-due-on = 重新分摊全部欠款，首次还款日为这一天
    .arg-spread-overdue = 把逾期款项分摊到以后各期
    .arg-preview = 只显示新的还款计划，不作更改
    .arg-on = { -on }
    .arg-id = { -id }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-loan-write-off = 核销贷款：尚欠的款项计为损失
    .after-help =
        示例：
          fen loan write-off 5 --data ./books
          fen loan write-off 5 --reason "bankrupt, file 2026/118" --endpoint 127.0.0.1:7001 --certificates li

        以后收到的款项登记为核销后收回：`fen loan recover`。
        退出码：0 已核销，1 被拒绝。
    .arg-LOAN = { -loan }
    .arg-on = { -on }
    .arg-id = { -id }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-loan-recover = 登记核销后收回：已核销贷款收到的款项
    .after-help =
        示例：
          fen loan recover 5 300.00 --data ./books
          fen loan recover 5 300.00 --from 1002 --data ./books

        不指定 --from 时从借款人账户付款。
        退出码：0 已入账，1 被拒绝。
    .arg-LOAN = { -loan }
    .arg-AMOUNT = { -loan-amount }
    .arg-from = { -gl-from }
    .arg-on = { -on }
    .arg-id = { -id }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-loan-sell = 转让贷款：受让方欠付价款，借款人继续在本行还款
    .after-help =
        示例：
          fen loan sell 5 7001 --data ./books
          fen loan sell 5 7001 --price 28000.00 --data ./books

        `fen gl balance-sheet` 显示受让方的欠款。
        退出码：0 已转让，1 被拒绝。
    .arg-LOAN = { -loan }
    .arg-BUYER = 受让方在本行的编号
    .arg-price = 转让价格，与账面价值之差计为损益 [默认：账面价值]
    .arg-on = { -on }
    .arg-id = { -id }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-manual = 为每个命令生成手册页

help-fen-model = 检查信用评分模型，并为申请人评分

help-fen-document = 为客户生成对账单、回单、还款计划、还款提醒和利率通知书（PDF 或 CSV）
    .after-help =
        示例：
          fen document statement 1001 --month 2026-11 --data ./books
          fen document statement 1001 --from 2026-03-01 --to 2026-03-31 --language zh --out march.pdf --data ./books
          fen document statements --month 2026-11 --folder outbox --data ./books
          fen document statements --month 2026-11 --folder outbox --mail --data ./books
          fen document receipt 0193b1f0-7a4e-7000-8000-000000000005 --data ./books
          fen document schedule 5 --out schedule.csv --data ./books

        行名、地址、文字和字体取自付款文件旁的 paper.toml：docs/paper.md。
        退出码：0 已生成，1 没有可写的内容，或没有字体含有姓名中的字。

help-fen-document-statement = 生成账户对账单
    .after-help =
        示例：
          fen document statement 1001 --month 2026-11 --data ./books
    .arg-ACCOUNT = { -deposit-account }
    .arg-from = { -from }
    .arg-to = { -to }
    .arg-month = 某一个月
    .arg-out = { -paper-out }
    .arg-language = { -language }
    .arg-files = { -paper-files }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-document-statements = 为当月有分录的全部客户生成对账单，每个账户一个文件
    .after-help =
        示例：
          fen document statements --month 2026-11 --folder outbox --data ./books
    .arg-month = 月份
    .arg-folder = 存放文件的文件夹，如待寄送或待打印的文件夹
    .arg-csv = 生成 CSV，而不是 PDF
    .arg-mail = 按 paper.toml 的设置发送到客户的电子邮箱。已发送的存放在该文件夹的 `sent` 中，不再重发；没有邮箱的客户的对账单留在文件夹中待打印
    .arg-language = { -language }
    .arg-files = { -paper-files }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-document-receipt = 生成付款回单
    .after-help =
        示例：
          fen document receipt 7001 --data ./books
    .arg-PAYMENT = 付款编号
    .arg-out = { -paper-out }
    .arg-language = { -language }
    .arg-files = { -paper-files }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-document-schedule = 生成贷款还款计划，含各期已还金额
    .after-help =
        示例：
          fen document schedule 5 --out schedule.csv --data ./books
    .arg-LOAN = { -loan }
    .arg-out = { -paper-out }
    .arg-language = { -language }
    .arg-files = { -paper-files }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-document-reminder = 生成给逾期借款人的还款提醒
    .after-help =
        示例：
          fen document reminder 5 --data ./books
    .arg-LOAN = { -loan }
    .arg-out = { -paper-out }
    .arg-language = { -language }
    .arg-files = { -paper-files }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-document-rate = 生成利率通知书：贷款或计息账户
    .after-help =
        示例：
          fen document rate --loan 5 --data ./books
    .arg-ACCOUNT = { -deposit-account }
    .arg-loan = { -loan }
    .arg-from = 利率生效日 [默认：营业日期]
    .arg-out = { -paper-out }
    .arg-language = { -language }
    .arg-files = { -paper-files }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-pay = 从一个账户付款到另一个账户
    .after-help =
        示例：
          fen pay 1001 1002 250.00 --data ./books
          fen pay 1001 1002 250.00 --id 0198b1f0-7a4e-7000-8000-000000000005 --endpoint 127.0.0.1:7001 --certificates fen-dev

        指定 --id 时，重复执行只付一次。
        退出码：0 已付款，1 被拒绝。
    .arg-FROM = { -gl-from }
    .arg-TO = 收款账户
    .arg-AMOUNT = { -amount }
    .arg-id = 此笔付款的编号；有了它，重复执行只付一次 [默认：新编号，付款后显示]
    .arg-code = 本行对此类付款的代码
    .arg-reference = 参考号，如发票号
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-payment = 一次付给多个账户，并对这类付款扣款、撤销或退款
    .after-help =
        示例：
          fen payment create --leg 1001:1002:27.00 --leg 1001:9:3.00 --id 500 --data ./books
          fen payment refund 500 10.00 --data ./books

        退出码：0 已完成，1 被拒绝。

help-fen-payment-create = 支付或预留全部分项；任一分项被拒绝则都不执行
    .after-help =
        示例：
          fen payment create --amount 30.00 --leg 1001:1002:90% --leg 1001:9:10% --reserve --reference order-17 --data ./books
    .arg-leg = 付款账户、收款账户，以及金额或比例，如 1001:1002:27.00 或 1001:9:10%。每个分项写一次。兑换时在末尾加上以收款币种表示的报价金额：1001:1002:710.54:99.00
    .arg-amount = 总额；扣除其他分项后按比例分配
    .arg-reserve = 只预留金额
    .arg-hours = 多少小时后自动释放 [默认：不自动释放]
    .arg-reference = 自定的参考号，如订单号，可用于查找此付款
    .arg-description = 付款用途
    .arg-metadata = 自定的数据。每个名称写一次
    .arg-condition = 仅当第一个付款账户（或 `account_id`）满足 `version`、`balance_min`、`balance_max`、`available_min` 或 `available_max` 时付款，如 available_min=50.00。每个名称写一次
    .arg-id = 编号；有了它，重复执行只生效一次 [默认：新编号，执行后显示]
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-payment-capture = 支付全部或部分预留金额；其余继续预留
    .after-help =
        示例：
          fen payment capture 500 20.00 --data ./books
    .arg-PAYMENT = 付款编号
    .arg-id = 编号；有了它，重复执行只生效一次 [默认：新编号，执行后显示]
    .arg-AMOUNT = 总额，按各分项的剩余金额比例分摊 [默认：全部剩余金额]
    .arg-legs = 不填总额时：每个分项各自的金额
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-payment-void = 释放尚在预留中的全部金额
    .after-help =
        示例：
          fen payment void 500 --data ./books
    .arg-PAYMENT = 付款编号
    .arg-id = 编号；有了它，重复执行只生效一次 [默认：新编号，执行后显示]
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-payment-refund = 退回全部或部分已付金额
    .after-help =
        示例：
          fen payment refund 500 --legs 9.00,0 --data ./books
    .arg-PAYMENT = 付款编号
    .arg-id = 编号；有了它，重复执行只生效一次 [默认：新编号，执行后显示]
    .arg-AMOUNT = 总额，按各分项的剩余金额比例分摊 [默认：全部剩余金额]
    .arg-legs = 不填总额时：每个分项各自的金额
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-payment-quote = 显示一笔金额今天可兑换多少收款账户的币种
    .after-help =
        示例：
          fen payment quote 1001 1002 710.54 --data ./books
    .arg-FROM = { -gl-from }
    .arg-TO = 收款账户，为另一种币种
    .arg-AMOUNT = 金额，以付款账户的币种表示，如 250.00
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-payment-show = 显示一笔付款，或使用某参考号的所有付款
    .after-help =
        示例：
          fen payment show --reference order-17 --data ./books
    .arg-PAYMENT = 付款编号
    .arg-reference = 参考号，须与填写时完全一致
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-portfolio = 查看贷款组合：五级分类、阶段、账龄、不良率、拨备、按放款月分析和评分模型表现
    .after-help =
        示例：
          fen portfolio --data ./books
          fen portfolio --product 101 --data ./books --json
          fen portfolio --endpoint 127.0.0.1:7001 --certificates fen-dev

        数据截至营业日期。比率以未还本金为基数；已核销、账销案存或已转让的贷款单独列示。
        评分模型显示批准率、各分数段的不良贷款和漂移：最近一月的评分与此前的差异。
    .arg-product = 只看此贷款产品
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-post = 支付预留的款项，可全部或部分支付；其余释放
    .after-help =
        示例：
          fen post 0198b1f0-7a4e-7000-8000-000000000005 --data ./books
          fen post 0198b1f0-7a4e-7000-8000-000000000005 120.00 --data ./books

        退出码：0 已付款，1 被拒绝。
    .arg-RESERVATION = 预留编号
    .arg-AMOUNT = 金额，如 120.00 [默认：全部预留金额]
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-product = 检查 TOML 格式的贷款产品，并使其生效
    .after-help =
        示例：
          fen product microloan.toml
          fen product show 101 --data ./books
          fen product microloan.toml tuition.toml --data ./books
          fen product microloan.toml --endpoint 127.0.0.1:7001 --certificates fen-dev

        每个文件一个产品，字段同 `put_product`（`fen exec --help`）：金额以最小货币单位（分）表示，利率以 % 表示。
        不指定 --data 或 --endpoint 时只检查文件。修改后的产品成为新版本；已有贷款的条款不变。
        退出码：0 已生效（仅检查时为有效），1 被拒绝。
    .arg-FILE = 产品文件
    .arg-data = 账务数据目录；不存在时新建
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-product-show = 查看贷款产品的条款：产品规定、默认值或每笔贷款自定
    .after-help =
        示例：
          fen product show 102 --data ./books
          fen product show 102 --data ./books > consumer-loan.toml    生成可供 `fen product` 使用的文件

        退出码：0 已找到，1 没有这个产品。
    .arg-PRODUCT = 产品编号
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-proof = 向他人证明账务内容：签署历史摘要，生成和验证证明

help-fen-proof-digest =
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }
    .arg-out = { -out }

help-fen-proof-make =
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }
    .arg-out = { -out }

help-fen-proposals = 列出申请：等待第二人审批或已批准但尚未完成的操作
    .after-help =
        示例：
          fen proposals --endpoint 127.0.0.1:7001 --certificates li

        超出个人限额的操作在这里等待，始终需要两人的操作也一样：核销、限额、产品、节点、权限。
        申请三天后过期。
    .arg-all = 包括已处理或已过期的申请
    .arg-endpoint = { -endpoint }
    .arg-certificates = { -certificates }

help-fen-takings = 流水贷款：固定费用，按每笔销售的固定比例还款
    .after-help =
        示例：
          fen takings disburse 1001 10000.00 --product 120 --fee 1400.00 --share 13 --final 2027-09-01 --id 400 --data ./books
          fen takings show 400 --data ./books
          fen takings repay 400 500.00 --data ./books

        见 docs/takings-loans.md。
        退出码：0 已完成，1 被拒绝或未找到，3 账务无法打开。

help-fen-takings-disburse = 向以销售收入还款的账户发放贷款
    .after-help =
        示例：
          fen takings disburse 1001 10000.00 --product 120 --fee 1400.00 --share 13 --final 2027-09-01 --data ./books
    .arg-ACCOUNT = 借款人的账户
    .arg-AMOUNT = 金额，如 10000.00
    .arg-product = 贷款产品，提供限额、分类和拨备比例
    .arg-fee = 固定费用
    .arg-share = 每笔销售的还款比例（%）
    .arg-final = 余额到期日
    .arg-minimum = 每期最低还款额 [默认：无]
    .arg-minimum-divisor = 最低还款额占应还总额的几分之一：18 即十八分之一
    .arg-period-days = 每期天数
    .arg-yearly-takings = 预期年销售额 [默认：恰好在到期日还清]
    .arg-year-days = 年销售额分摊的天数：360 或 365
    .arg-sale-code = 销售的转账代码 [默认：来自其他客户的每笔入账]
    .arg-id = 贷款号 [默认：新编号，发放后显示]
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-takings-repay = 用借款人的余额偿还部分或全部贷款
    .after-help =
        示例：
          fen takings repay 400 500.00 --data ./books
    .arg-LOAN = { -loan }
    .arg-AMOUNT = 金额，如 500.00
    .arg-id = { -id }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-takings-write-off = 核销贷款；借款人仍须偿还，此后的销售分成计为收回
    .after-help =
        示例：
          fen takings write-off 400 --data ./books
    .arg-LOAN = { -loan }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-takings-show = 显示贷款的余额、逾期和实际年化成本
    .after-help =
        示例：
          fen takings show 400 --data ./books
    .arg-LOAN = { -loan }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-takings-list = 列出账户的流水贷款
    .after-help =
        示例：
          fen takings list 1001 --data ./books
    .arg-ACCOUNT = 账户
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-guarantee = 保证人和联保小组：添加、要求代偿和解除
    .after-help =
        示例：
          fen guarantee add 400 1002 2000.00 --data ./books
          fen guarantee call 400 1002 --data ./books
          fen guarantee set-group 1001 --members 1002,1003 --data ./books
          fen guarantee add-group 400 --data ./books
          fen guarantee show 400 --data ./books

        见 docs/loan-security.md。
        退出码：0 已完成，1 被拒绝或未找到，3 账务无法打开。

help-fen-guarantee-add = 添加保证人；冻结其存款，并随还款逐步解冻
    .after-help =
        示例：
          fen guarantee add 400 1002 2000.00 --data ./books
    .arg-LOAN = { -loan }
    .arg-GUARANTOR = 保证人的账户
    .arg-AMOUNT = 保证金额，如 2000.00
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-guarantee-call = 用保证人被冻结的存款偿还逾期金额
    .after-help =
        示例：
          fen guarantee call 400 1002 --data ./books
    .arg-LOAN = { -loan }
    .arg-GUARANTOR = 保证人的账户
    .arg-id = { -id }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-guarantee-release = 解除保证及其冻结
    .after-help =
        示例：
          fen guarantee release 400 1002 --data ./books
    .arg-LOAN = { -loan }
    .arg-GUARANTOR = 保证人的账户
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-guarantee-set-group = 设定账户担任组长的联保小组的成员
    .after-help =
        示例：
          fen guarantee set-group 1001 --members 1002,1003 --data ./books
    .arg-ACCOUNT = 账户
    .arg-members = 其他成员的账户，以逗号分隔 [默认：无，即解散小组]
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-guarantee-add-group = 由借款人的联保小组对贷款承担连带责任
    .after-help =
        示例：
          fen guarantee add-group 400 --data ./books
    .arg-LOAN = { -loan }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-guarantee-call-group = 用其他成员的余额平均分摊逾期金额
    .after-help =
        示例：
          fen guarantee call-group 400 --data ./books
    .arg-LOAN = { -loan }
    .arg-id = { -id }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-guarantee-show = 显示贷款的担保
    .after-help =
        示例：
          fen guarantee show 400 --data ./books
    .arg-LOAN = { -loan }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-guarantee-list = 列出账户提供的保证及其联保小组
    .after-help =
        示例：
          fen guarantee list 1002 --data ./books
    .arg-ACCOUNT = 账户
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-collateral = 押品：估值、为贷款设定抵押和解除抵押
    .after-help =
        示例：
          fen collateral value 1001 7 8000.00 --kind vehicle --data ./books
          fen collateral pledge 400 7 5000.00 --data ./books
          fen collateral policy 120 --guarantee 100 --collateral 50 --data ./books
          fen collateral list 1001 --data ./books

        见 docs/loan-security.md。
        退出码：0 已完成，1 被拒绝或未找到，3 账务无法打开。

help-fen-collateral-value = 在所有人账户下登记押品，或记录新的估值
    .after-help =
        示例：
          fen collateral value 1001 7 8000.00 --kind vehicle --data ./books
    .arg-ACCOUNT = 账户
    .arg-ITEM = 押品编号，在账户内唯一
    .arg-AMOUNT = 营业日期的价值，如 8000.00
    .arg-kind = 押品种类：property、vehicle、equipment、inventory 或 other
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-collateral-pledge = 以押品的部分价值为贷款设定抵押
    .after-help =
        示例：
          fen collateral pledge 400 7 5000.00 --data ./books
    .arg-LOAN = { -loan }
    .arg-ITEM = 押品编号
    .arg-owner = 押品所有人的账户 [默认：借款人的账户]
    .arg-AMOUNT = 抵押金额，如 5000.00
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-collateral-release = 解除抵押
    .after-help =
        示例：
          fen collateral release 400 7 --data ./books
    .arg-LOAN = { -loan }
    .arg-ITEM = 押品编号
    .arg-owner = 押品所有人的账户 [默认：借款人的账户]
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-collateral-policy = 设定产品在计提拨备前扣除各类担保的比例
    .after-help =
        示例：
          fen collateral policy 120 --guarantee 100 --collateral 50 --data ./books
    .arg-PRODUCT = 贷款产品
    .arg-guarantee = 保证人冻结存款的权重
    .arg-collateral = 已抵押押品的权重
    .arg-group = 联保小组承担责任的本金的权重
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-collateral-show = 显示贷款的担保
    .after-help =
        示例：
          fen collateral show 400 --data ./books
    .arg-LOAN = { -loan }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-collateral-list = 列出账户的押品及其估值和抵押
    .after-help =
        示例：
          fen collateral list 1001 --data ./books
    .arg-ACCOUNT = 账户
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-receivable = 应收账款：确认买方对供应商的欠款，转让、出售和跟踪
    .after-help =
        示例：
          fen receivable confirm 2001 3001 1000000.00 --due 2026-06-30 --id 8001 --data ./books
          fen receivable assign 8001 3001 4001 400000.00 --data ./books
          fen receivable sell 8001 4001 1 400000.00 --rate 3.6 --data ./books
          fen receivable show 8001 --data ./books
          fen receivable list 4001 --data ./books

        `fen day-end run` 日结到期日时，从买方账户向各持有人付款；见 docs/receivables.md。
        退出码：0 已完成，1 被拒绝或未找到，3 账务无法打开。

help-fen-receivable-confirm = 确认应收账款：买方欠供应商多少，何日到期
    .after-help =
        示例：
          fen receivable confirm 2001 3001 1000000.00 --due 2026-06-30 --id 8001 --data ./books
    .arg-DEBTOR = 买方账户，即付款方（债务人）
    .arg-SUPPLIER = 供应商账户，即最初的持有人
    .arg-AMOUNT = 金额，如 1000000.00
    .arg-due = 到期日
    .arg-penalty-rate = 逾期付款的罚息，年利率（%），按 360 天
    .arg-overdue-product = 本行持有而买方到期未付的部分所转入的贷款产品
    .arg-id = 应收账款编号 [默认：新编号，确认后显示]
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-receivable-assign = 把应收账款的一部分转给另一账户，用作付款
    .after-help =
        示例：
          fen receivable assign 8001 3001 4001 400000.00 --data ./books
    .arg-RECEIVABLE = { -receivable }
    .arg-FROM = 现持有人的账户
    .arg-TO = 受让人的账户
    .arg-AMOUNT = 转让的金额
    .arg-recourse = 有追索权：债务人不付时由 FROM 付款
    .arg-id = 此指令的编号；有了它，重复执行只办理一次 [默认：新编号]
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-receivable-sell = 出售应收账款的一部分，如卖给本行：付款和转让同时完成
    .after-help =
        示例：
          fen receivable sell 8001 4001 1 400000.00 --rate 3.6 --data ./books
    .arg-RECEIVABLE = { -receivable }
    .arg-FROM = 现持有人的账户
    .arg-TO = 受让人的账户
    .arg-AMOUNT = 转让的金额
    .arg-recourse = 有追索权：债务人不付时由 FROM 付款
    .arg-id = 此指令的编号；有了它，重复执行只办理一次 [默认：新编号]
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }
    .arg-price = 价格
    .arg-rate = 以贴现率代替价格：年利率（%），按 360 天计至到期日

help-fen-receivable-show = 查看应收账款的持有人和流转过程
    .after-help =
        示例：
          fen receivable show 8001 --data ./books
    .arg-RECEIVABLE = { -receivable }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-receivable-list = 列出账户欠付、持有或曾持有的应收账款
    .after-help =
        示例：
          fen receivable list 4001 --data ./books
    .arg-ACCOUNT = { -deposit-account }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-relay = 把事件推送到 Webhook 和 Apache Kafka

help-fen-reserve = 为一笔付款预留金额，之后用 `fen post` 付出，或用 `fen void` 释放
    .after-help =
        示例：
          fen reserve 1001 1002 250.00 --data ./books
          fen reserve 1001 1002 250.00 --hours 48 --data ./books

        退出码：0 已预留，1 被拒绝。
    .arg-FROM = { -gl-from }
    .arg-TO = 收款账户
    .arg-AMOUNT = { -amount }
    .arg-id = 此笔付款的编号；有了它，重复执行只付一次 [默认：新编号，付款后显示]
    .arg-code = 本行对此类付款的代码
    .arg-reference = 参考号，如发票号
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }
    .arg-hours = 多少小时后自动释放 [默认：不自动释放]

help-fen-restore = 把嵌入式账本的备份恢复到空目录

help-fen-reverse = 冲正一笔付款，或一笔贷款业务，如还款、放款或收费
    .after-help =
        示例：
          fen reverse 0198b1f0-7a4e-7000-8000-000000000005 --data ./books

        付款以一笔反向付款冲正，对账单上两笔都显示。贷款业务按其原起息日冲正，如同从未发生。可以安全地重复执行。
        退出码：0 已冲正，1 被拒绝。
    .arg-ID = 付款或贷款事件的编号
    .arg-account = 付款账户，用于多个分片上的付款编号相同时
    .arg-loan = 贷款，用于多个分片上的贷款事件编号相同时
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-rule = 用途限制：限定账户可以付给谁、何时付、付多少
    .after-help =
        示例：
          fen rule set 5001 --payee-code 70 --payee 3001 --until 2026-12-31 --rest-to 1 --data ./books
          fen rule set 6001 --payments-max 10 --payment-max 100.00 --data ./books
          fen rule show 5001 --data ./books
          fen rule end 5001 --data ./books

        违反限制的付款会被拒绝，并指出违反的条件；见 docs/accounts.md。
        退出码：0 已完成，1 被拒绝，3 账务无法打开。

help-fen-rule-set = 设置账户的用途限制。它取代现有的限制，已用金额从零重新计算
    .after-help =
        示例：
          fen rule set 6001 --payments-max 10 --payment-max 100.00 --data ./books
    .arg-ACCOUNT = { -deposit-account }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }
    .arg-payee = 允许付给此账户；可多次指定
    .arg-payee-code = 允许付给此代码的账户；可多次指定
    .arg-from = 允许付款的首日（营业日期）
    .arg-until = 允许付款的末日（营业日期，含当日）
    .arg-payment-max = 单笔限额
    .arg-day-max = 每日限额
    .arg-total-max = 总限额
    .arg-payments-max = 最多付款笔数
    .arg-rest-to = 配合 --until：到期后余款转入的账户

help-fen-rule-end = 取消账户的用途限制
    .after-help =
        示例：
          fen rule end 5001 --data ./books
    .arg-ACCOUNT = { -deposit-account }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-rule-show = 查看账户的用途限制、冻结资金和已用金额
    .after-help =
        示例：
          fen rule show 5001 --data ./books
    .arg-ACCOUNT = { -deposit-account }
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-schedule = 按 JSON 格式的条款计算贷款还款计划
    .after-help =
        示例：
          fen schedule <<'END'
        {"  "}{"{"}"principal": "10000.00", "currency": "CNY", "annual_rate": "7.2", "periods": 12,
           "period": {"{"}"unit": "month", "every": 1{"}"}, "amortisation": "equal_instalment", "interest": "declining",
           "interest_accrual": "daily", "day_count": "act/365", "disbursed_on": "2026-03-02",
           "rounding": {"{"}"mode": "half_even", "to": "0.01"{"}"}{"}"}
          END

        金额（元）和利率（%）都是字符串。daily_rate 可代替 annual_rate，due_dates 可代替 periods 和 period。

        可选字段：first_due_on、rounding.instalment_to、down_payment_percent、flat_base (financed|drawn)、
        grace {"{"}principal, interest, interest_free{"}"}、disbursements [{"{"}on, amount{"}"}]、later_draws (remaining_term|whole_term)、fees [{"{"}on, amount{"}"}]。

        结果中的 annual_cost 是包含全部费用的年化综合成本（内部收益率，复利，按 365 天），以 % 表示；
        若还款少于借款则为 null。
    .arg-table = 以表格输出，而不是 JSON

help-fen-search = 按字段查找转账或账户，须满足所有条件
    .after-help =
        示例：
          fen search transfers --data ./books --reference 0xab12
          fen search transfers --data ./books --account 1001 --amount 100000.. --from 2026-03-01 --newest
          fen search transfers --data ./books --code 9100..9199 --flag pending --limit 20
          fen search accounts --data ./books --customer 77
          fen search accounts --data ./books --credits-posted 1.. --flag closed
          fen search transfers --endpoint 127.0.0.1:7001 --certificates fen-dev --reference 0xab12

        范围写作 LOW..HIGH（含两端）、LOW..、..HIGH 或单个值。金额以最小货币单位（分）表示。
        若还有更多结果，页末会给出供 --after 使用的游标。

        在集群中，跨分片的付款只显示一次，从付款方到收款方。
        若部分历史损坏，退出码为 1：会指出损坏之处，其余照常查找。

help-fen-search-transfers = 按记账顺序查找转账
    .after-help =
        示例：
          fen search transfers --data ./books --account 1001 --amount 100000.. --from 2026-03-01 --newest
          fen search transfers --data ./books --reference 4711
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }
    .arg-newest = { -newest }
    .arg-limit = { -limit }
    .arg-after = { -after }
    .arg-from = 记账或开户的起始营业日期
    .arg-to = { -to }
    .arg-id = 编号
    .arg-reference = 参考号（`user_data_128`）：客户端自定，或转账所属的贷款
    .arg-user-data-64 = { -user-data-64 }
    .arg-user-data-32 = { -user-data-64 }
    .arg-ledger = 账本：币种的 ISO 4217 数字代码，如 156
    .arg-code = 代码
    .arg-flag = 必须带有此标志；可多次指定
    .arg-without = 不得带有此标志；可多次指定
    .arg-account = 借方或贷方账户
    .arg-debit = 借方账户
    .arg-credit = 贷方账户
    .arg-amount = 金额，以最小货币单位（分）表示
    .arg-pending = 此转账所支付或释放的预留
    .arg-timeout = 预留的有效时间，秒

help-fen-search-accounts = 按开户顺序查找账户，显示当前状态
    .after-help =
        示例：
          fen search accounts --data ./books --customer 77
          fen search accounts --data ./books --credits-posted 1.. --flag closed
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }
    .arg-newest = { -newest }
    .arg-limit = { -limit }
    .arg-after = { -after }
    .arg-from = 记账或开户的起始营业日期
    .arg-to = { -to }
    .arg-id = 编号
    .arg-reference = 参考号（`user_data_128`）：客户端自定，或转账所属的贷款
    .arg-user-data-64 = { -user-data-64 }
    .arg-user-data-32 = { -user-data-64 }
    .arg-ledger = 账本：币种的 ISO 4217 数字代码，如 156
    .arg-code = 代码
    .arg-flag = 必须带有此标志；可多次指定
    .arg-without = 不得带有此标志；可多次指定
    .arg-customer = 客户号：账号的高位部分，短账号则为整个账号
    .arg-debits-pending = 借方预留
    .arg-debits-posted = 借方发生额
    .arg-credits-pending = 贷方预留
    .arg-credits-posted = 贷方发生额

help-fen-start = 运行集群的一个节点

help-fen-statement = 打印账户或贷款的对账单
    .after-help =
        示例：
          fen statement 1001 --data ./books --from 2026-03-01 --to 2026-03-31
          fen statement 1001 --data ./books --newest --limit 20
          fen statement 1001 --data ./books --limit 100 --after CURSOR    下一页
          fen statement --loan 77 --data ./books
          fen statement --loan 77 --who --endpoint 127.0.0.1:7001 --certificates fen-dev

        余额为贷方减借方，标“贷”或“借”。括号中的金额是预留或释放，不影响余额。来自付款文件的付款会显示
        收款人姓名和附言。银行自有账户在集群中合并显示所有分片。
        若部分历史损坏，退出码为 1：会指出损坏之处，其余照常打印。
    .arg-ACCOUNT = { -account }
    .arg-loan = 改为打印贷款的对账单
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }
    .arg-from = { -from }
    .arg-to = { -to }
    .arg-by = --from 和 --to 按哪个日期筛选
    .arg-newest = { -newest }
    .arg-who = 同时显示每笔转账的操作人和审批人
    .arg-limit = 每页行数，最多 8,189
    .arg-after = { -after }
    .value-by-booked = 记账日
    .value-by-value = 起息日

help-fen-suspense = 列出尚未计入贷款的挂账来款及可能的贷款，并认领或退回
    .after-help =
        示例：
          fen suspense --data ./books
          fen suspense assign TX-77 --loan 100 --data ./books

        付款文件中 act 为 receive 的明细先记入挂账。
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }
    .arg-files = { -files }

help-fen-suspense-match = 认领参考号或电话号码现在恰好对应一笔贷款的来款
    .after-help =
        示例：
          fen suspense match --data ./books
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }
    .arg-files = { -files }

help-fen-suspense-assign = 把来款记为还款；贷款已核销的，记为核销后收回
    .after-help =
        示例：
          fen suspense assign TX-77 --loan 100 --data ./books
    .arg-RECEIPT = 来款：发送方编号或付款编号
    .arg-loan = { -loan }
    .arg-on = 起息日 [默认：收到款项的日期]
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }
    .arg-files = { -files }

help-fen-suspense-return = 退回来款，或付至其他账户
    .after-help =
        示例：
          fen suspense return TX-77 --data ./books
    .arg-RECEIPT = 来款：发送方编号或付款编号
    .arg-to = 收款账户 [默认：款项的来源账户]
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }
    .arg-files = { -files }

help-fen-trial-balance = 打印试算平衡表，并检查借贷是否平衡
    .after-help =
        示例：
          fen trial-balance --data ./books
          fen trial-balance --data ./books --as-of 2026-03-31
          fen trial-balance --endpoint 127.0.0.1:7001 --certificates fen-dev

        账户按币种和代码汇总，贷款的控制账户按用途汇总。
        退出码：0 各币种借贷平衡，1 不平衡，3 账务无法打开。
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }
    .arg-as-of = 截至此营业日期日终 [默认：当前]

help-fen-screening = 按制裁名单筛查名称和客户
    .after-help =
        示例：
          fen screening check "Boris Vetrov" --list sdn.xml --list consolidated.xml
          fen screening customers --list sdn.xml --data ./books
          fen screening compare pairs.csv

help-fen-screening-check = 筛查一个名称。未通过时退出码为 1
    .after-help =
        示例：
          fen screening check "Boris Vetrov" --list sdn.xml --list consolidated.xml
    .arg-NAME = 个人或机构的名称，可使用任何文字
    .arg-list = 联合国、OFAC 或本行的制裁名单。可重复此选项以使用多份名单

help-fen-screening-customers = 筛查所有客户的名称。有客户未通过时退出码为 1
    .after-help =
        示例：
          fen screening customers --list sdn.xml --data ./books
    .arg-list = 联合国、OFAC 或本行的制裁名单。可重复此选项以使用多份名单
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-screening-compare = 为成对的名称评分，每对输出一行 JSON
    .after-help =
        示例：
          fen screening compare pairs.csv
    .arg-PAIRS = 含 `query` 和 `candidate` 两列的 CSV 文件

help-fen-turnover = 按币种和代码统计转账金额和笔数，可合计或按日
    .after-help =
        示例：
          fen turnover --data ./books --from 2026-03-01 --to 2026-03-31
          fen turnover --data ./books --by-day --code 9101
          fen turnover --data ./books --account 1001
          fen turnover --endpoint 127.0.0.1:7001 --certificates fen-dev --from 2026-03-01 --to 2026-03-31

        日期为记账的营业日期。在集群中，跨分片的转账只计一次。
        若部分历史损坏，退出码为 1：会指出损坏之处，其余照常统计。
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }
    .arg-from = { -from }
    .arg-to = { -to }
    .arg-by-day = 按日分别显示
    .arg-account = 只统计此账户的转账
    .arg-ledger = 只统计此币种：ISO 4217 数字代码，如 156
    .arg-code = 只统计此代码的转账

help-fen-verify = 核对账务：重新计算全部余额，验证各项规则和校验和
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }

help-fen-void = 取消预留，释放其金额
    .after-help =
        示例：
          fen void 0198b1f0-7a4e-7000-8000-000000000005 --data ./books

        退出码：0 已释放，1 被拒绝。
    .arg-RESERVATION = 预留编号
    .arg-data = { -data }
    .arg-endpoint = { -account-endpoint }
    .arg-certificates = { -account-certificates }
