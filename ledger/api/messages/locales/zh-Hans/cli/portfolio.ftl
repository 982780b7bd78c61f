### Messages of `ops/fen/src/portfolio`.

cli-portfolio-product-amounts-in = 产品 { $product }，币种 { $currency }
cli-portfolio-as-of-as-of = 截至 { $as_of }
cli-portfolio-products-without-loan = 没有贷款的产品：{ $ids }
cli-portfolio-no-business-date-yet = 尚无日期
cli-portfolio-there-are-no-products = 还没有产品。
cli-portfolio-at-stake-owed = 承担本金（应付：-）
cli-portfolio-funder = 资金方
cli-portfolio-of-drawn = 占放款
cli-portfolio-90-days = 逾期 90 天以上
cli-portfolio-30-days = 逾期 30 天以上
cli-portfolio-loans = 贷款笔数
cli-portfolio-vintage = 放款月份
cli-portfolio-stage = 阶段
cli-portfolio-class = 分类
cli-portfolio-provisions = 拨备
cli-portfolio-share = 占比
cli-portfolio-compensation-billed = 已出账代偿
cli-portfolio-subsidies-billed = 已出账贴息
cli-portfolio-principal-sold = 已转让本金
cli-portfolio-recovered = 核销后收回
cli-portfolio-first-time-borrowers-share = 首贷户占比
cli-portfolio-non-accrual = 非应计
cli-portfolio-non-performing-ratio = 不良率
cli-portfolio-non-performing = 不良贷款
cli-portfolio-principal-outstanding = 未还本金
cli-portfolio-approved-not-drawn = 已批准未提款
cli-portfolio-borrowers = 借款人
cli-portfolio-sold = {"  "}已转让
cli-portfolio-written-off = {"  "}已核销
cli-portfolio-paid = {"  "}已还清
cli-portfolio-open = {"  "}未结清
cli-portfolio-loans-drawn = 已放款笔数
cli-portfolio-first-time-borrowers = 首贷户
cli-portfolio-from-and-above = { $from } 及以上
cli-portfolio-below-below = { $below } 以下
cli-portfolio-model-amounts-in-scores-are-drift =
    模型 { $model }，币种 { $currency }；评分为{ $score }

    { $months }
    { $first_time_borrowers }
    评分漂移：{ $drift }
cli-portfolio-needs-100-decisions-in-last-month = 最近一月和此前各满 100 笔决策后才能计算
cli-portfolio-points = 分值
cli-portfolio-probability-of-default = 贷款变为不良的概率
cli-portfolio-bad = 不良率
cli-portfolio-bad-loans = 不良笔数
cli-portfolio-decisions = 决策笔数
cli-portfolio-score = 评分
cli-portfolio-referred = 转人工
cli-portfolio-approval-rate = 批准率
cli-portfolio-approved = 已批准
cli-portfolio-month = 月份
cli-portfolio-significant-shift-in-applicants = 申请人群已变化
cli-portfolio-moderate-shift = 需要关注
cli-portfolio-steady = 稳定
