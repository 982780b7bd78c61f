//! Text of the shared page layout and of error pages.

use super::words;

words! {
    /// The layout shared by all pages.
    Frame {
        home: "Start",
        skip: "Skip to content",
        menu: "Menu",
        close_menu: "Close the menu",
        operations: "Operations",
        customers: "Customers",
        books: "Books",
        control: "Control",
        search: "Search",
        search_for: "Name, customer, account, loan, payment",
        log_in: "Log in",
        log_out: "Log out",
        continue_to_console: "Continue to the console",
        log_in_help: "Log in to the console in one of these ways:",
        by_link: "A single-use link, printed by fen console, fen dev and fen demo --keep.",
        by_certificate: "A client certificate in your browser, issued with fen access issue.",
        by_token: "A token from your bank's single sign-on:",
        token: "Token",
        token_too_long: "This token has {} characters, but a browser stores at most {}. Have the issuer omit claims, \
             or log in with a certificate.",
        invalid_token: "invalid token: only letters, digits and . - _ are allowed",
        link_expired: "This link has been used or has expired: each link works once, within an hour. Run fen \
             console for a new one.",
        empty_list: "There is nothing to show.",
        next: "Next page",
        as_table: "as a table",
        at: "At",
        pause: "Pause live updates",
        resume: "Resume live updates",
        logged_out: "You were logged out",
        logged_out_help: "Nothing has been submitted yet, and your input is kept on this page. Log in again in a new \
             window, then return here and submit it.",
        log_in_again: "Log in using a new window",
        submit_now: "Submit now",
    }
}

words! {
    /// Error messages and their remedies.
    Errors {
        title: "The request failed",
        not_found: "Not found",
        no_page: "There is no such page.",
        hint_correct: "Nothing was changed. Go back, correct the input and submit it again.",
        hint_retry: "Reload the page in a moment. A form takes effect only once, however often it is submitted.",
        hint_check_address: "Check the address or the number.",
        hint_reload: "Go back, reload the page and submit the form again.",
        hint_grants: "This requires a role that you do not have. A security officer can grant it with fen access \
             grant.",
        awaiting_approval_title: "Awaiting approval",
        awaiting_approval: "Nothing has been executed yet. Another user must approve it:",
        proposal: "proposal",
        foreign_form: "This form was not submitted from a page that you opened in this console.",
        cursor: "This page of the list has expired. Start again from the first page.",
        ledger_unavailable: "The ledger is currently not responding.",
        shutting_down: "This node is shutting down. Use another node.",
        no_id: "The form has no id, so it could be executed twice. Reload the page.",
        stale_form: "This page was loaded before the node last started, so it is unknown whether the form was \
             already submitted.",
    }
}
