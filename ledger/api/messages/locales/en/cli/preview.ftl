### The option --preview.

cli-preview-nothing-changed = Preview: nothing was changed.
cli-preview-balance-afterwards = balance afterwards
cli-preview-several-writes = this command writes in several steps, so it cannot be previewed; nothing was changed
cli-preview-unsupported = this command has no --preview; a line of `fen exec` takes "preview": true
cli-preview-file-is-due = the payment file { $file } is due and would run first, so this day-end cannot be previewed
cli-preview-needs-approval = Another user must approve this before it is posted.
