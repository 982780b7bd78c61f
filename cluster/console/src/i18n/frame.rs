//! Text of the shared page layout and of error pages.

use super::words;

words! {
    /// The layout shared by all pages.
    Frame {
        home: "Start",
        skip: "Skip to the page",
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
        continue_to_console: "Go on to the console",
        log_in_help: "The console has to know who you are. There are these ways:",
        by_link: "A link that works once: fen console prints one; so do fen dev and fen demo --keep.",
        by_certificate: "A client certificate in your browser: fen access issue makes one.",
        by_token: "A token of your bank's single sign-on:",
        token: "Token",
        token_too_long: "This token has {} characters, and a browser keeps {} at most: have the issuer leave out claims, or log in by a certificate.",
        invalid_token: "this is no token: it has letters, digits and . - _ only",
        link_expired: "This link has been used, or has ended: each works once, for an hour. fen console prints a new one.",
        empty_list: "There is nothing to show.",
        next: "Next page",
        as_table: "as a table",
        at: "At",
        pause: "Pause live figures",
        resume: "Go on with live figures",
        logged_out: "You were logged out",
        logged_out_help: "Nothing was done yet, and what you typed is kept on this page: log in again in a new window, come back here, and send it.",
        log_in_again: "Log in in a new window",
        submit_now: "Send it now",
    }
}

words! {
    /// Error messages and their remedies.
    Errors {
        title: "This was not done",
        not_found: "Not found",
        no_page: "There is no such page.",
        hint_correct: "Go back, correct it, and send it again: nothing was done.",
        hint_retry: "Load the page again in a moment. What was sent is done once, however often it is sent.",
        hint_check_address: "See whether the address or the number is right.",
        hint_reload: "Go back, load the page anew, and send it from there.",
        hint_grants: "Somebody who has the role may do it; a security officer may give it to you: fen access grant.",
        awaiting_approval_title: "It waits for a second person",
        awaiting_approval: "Nothing is done yet. Somebody else has to release it:",
        proposal: "proposal",
        foreign_form: "This form does not come from a page that you have opened here.",
        cursor: "This page of the list is gone; begin with the first.",
        ledger_unavailable: "The books do not answer at the moment.",
        shutting_down: "The node stops; another one answers.",
        no_id: "The form has no id, so it could be done twice: load the page anew.",
        stale_form: "This page is older than the node's last start, so nobody knows whether the form was sent already.",
    }
}
