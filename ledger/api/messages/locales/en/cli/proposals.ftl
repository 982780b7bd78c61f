### Messages of `ops/fen/src/access/proposals`.

cli-proposals-text-operation-requested-by-by-proposal =
    { $text }
    {"  "}{ $operation }, requested by { $by }: { $proposal }
cli-proposals-proposal-does-not-exist = proposal { $proposal } does not exist
cli-proposals-proposal-proposal-withdrawn = proposal { $proposal } withdrawn
cli-proposals-proposal-would-change = proposal { $proposal } would change:
cli-proposals-reason-for-proposal = reason for proposal { $proposal }: { $reason }
cli-proposals-no-proposals-are-awaiting-approval = no proposals are awaiting approval
cli-proposals-until-it-expires = until
cli-proposals-fen-proposals-lists-pending-proposals = `fen proposals` lists the pending proposals
cli-proposals-operation = operation
cli-proposals-proposed-by = proposed by
cli-proposals-id = id
cli-proposals-proposal-is-unfinished = proposal { $proposal } is approved but unfinished, and may have taken effect in whole or in part: complete it with `fen approve { $proposal }`
