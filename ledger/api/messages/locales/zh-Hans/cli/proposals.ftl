### Messages of `ops/fen/src/access/proposals`.

cli-proposals-text-operation-requested-by-by-proposal =
    { $text }
    {"  "}{ $operation }，申请人 { $by }：{ $proposal }
cli-proposals-proposal-does-not-exist = 没有申请 { $proposal }
cli-proposals-proposal-proposal-withdrawn = 申请 { $proposal } 已撤回
cli-proposals-proposal-would-change = 申请 { $proposal } 将更改：
cli-proposals-reason-for-proposal = 申请 { $proposal } 的原因：{ $reason }
cli-proposals-no-proposals-are-awaiting-approval = 没有等待第二人审批的操作
cli-proposals-until-it-expires = 有效至
cli-proposals-fen-proposals-lists-pending-proposals = `fen proposals` 列出待审批的申请
cli-proposals-operation = 操作
cli-proposals-proposed-by = 申请人
cli-proposals-id = 编号
cli-proposals-proposal-is-unfinished = 申请 { $proposal } 已批准但尚未执行完毕，可能已全部或部分生效：请用 `fen approve { $proposal }` 完成执行
