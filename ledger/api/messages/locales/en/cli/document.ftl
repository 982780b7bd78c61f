### Messages of `ops/fen/src/document`.

cli-document-written-in-folder-sent = { $written } { COUNT($written) ->
        [one] statement
       *[other] statements
    } in { $folder }{ $sent }
cli-document-no-statement-for-account = no statement for account { $account }: { $reason }
cli-document-of-them-sent = , { $mailed } of them sent
cli-document-is-not-closed-yet = { $last } is not closed yet, and statements are sent only once
cli-document-output-file-must-end-in-pdf = the output file must end in .pdf or .csv, not .{ $extension }
cli-document-document-cannot-be-written = the document cannot be written: { $error }
cli-document-is-not-supported-document-language = '{ $text }' is not a supported document language: use en or zh
cli-document-is-not-month-like-2026-11 = '{ $text }' is not a month like 2026-11
cli-document-fen-day-end-status-shows-business-date = `fen day-end status` shows the business date; without --mail the statements are only written
