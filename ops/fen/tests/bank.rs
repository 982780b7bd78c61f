//! A test bank on one node with TLS and a console on loopback. Its users have roles and connect by command
//! line, REST and browser.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::nodes::{Nodes, fen};

use fen_access::access::{AccessCommand, Scope};
use fen_access::request::{AccessControlRequest, AccessReply};
use fen_access::{Principal, Role};
use fen_api::{Client, ClientOptions, ClientSecurity};
use fen_cluster::certificates::CaDirectory;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};
use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::Arc;
use std::time::Duration;

pub(crate) const CNY: u32 = 156;
pub(crate) const USD: u32 = 840;

/// A product template; `ID` and `LEDGER` are substituted.
pub(crate) const PRODUCT: &str = "{\"op\":\"put_product\",\"id\":\"ID\",\"ledger\":LEDGER,\"amount_min\":\"1\",\"amount_max\":\"20000000\",\"periods_min\":3,\
    \"periods_max\":36,\"rate_min\":\"4\",\"rate_max\":\"24\",\"rate_per\":\"year\",\"period\":{\"unit\":\"month\",\"every\":1},\
    \"amortisation\":\"equal_instalment\",\"interest\":\"declining\",\"interest_accrual\":\"per_period\",\"day_count\":\"30/360\",\
    \"rounding\":{\"mode\":\"half_even\",\"to\":\"1\"},\"prepayment\":\"smaller_instalments\"}";

/// A node with TLS and a console on loopback, and users with roles.
pub(crate) struct Bank {
    nodes: Nodes,
    /// The client address of the first node, and of the second if there is one.
    pub(crate) address: String,
    second_node_address: Option<String>,
    console_address: String,
    pub(crate) users: BTreeMap<String, User>,
    /// The last id that was used.
    pub(crate) last_id: u64,
}

/// A user's clients and session state.
pub(crate) struct User {
    pub(crate) client: Client,
    security: ClientSecurity,
    cookies: String,
    pub(crate) form_token: String,
}

/// Returns the id of one of a customer's several accounts.
pub(crate) fn customer_account_id(customer: u64, number: u64) -> u128 {
    u128::from(customer) << 64 | u128::from(number)
}

fn free_port() -> u16 {
    std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port()
}

impl Bank {
    pub(crate) fn open() -> Self {
        Self::with_nodes(1, 1)
    }

    /// Starts a bank on one or two nodes with the given number of shards.
    pub(crate) fn with_nodes(count: u64, shards: u32) -> Self {
        Self::with_environment(count, shards, &[])
    }

    /// Kills a node.
    pub(crate) fn kill(&mut self, node: u64) {
        self.nodes.kill(node);
    }

    /// Like [`Bank::with_nodes`], with environment variables for the nodes.
    pub(crate) fn with_environment(count: u64, shards: u32, variables: &[(&str, &str)]) -> Self {
        let mut nodes = Nodes::new();
        (1..=count).for_each(|node| nodes.write_config(node, "c0ffee"));
        let console_address = format!("127.0.0.1:{}", free_port());
        for node in 1..=count {
            let files = format!(
                "authority = \"authority.pem\"\ncertificate = \"node-{node}.pem\"\nkey = \"node-{node}.key\""
            );
            let clients = format!("[clients]\nconsole_address = \"{console_address}\"\n");
            let text =
                std::fs::read_to_string(nodes.config(node)).unwrap().replace("plaintext = true", &files);
            std::fs::write(nodes.config(node), if node == 1 { text + &clients } else { text }).unwrap();
        }
        let files: Vec<String> = (1..=count).map(|node| format!("node-{node}.toml")).collect();
        let files = files.iter().map(String::as_str);
        let issue = ["cluster", "issue", "--authority", "authority", "--client", "root"];
        nodes.run_ok(&issue.into_iter().chain(files.clone()).collect::<Vec<_>>());
        (1..=count).for_each(|node| nodes.start_with(node, &[], variables));
        let shards = shards.to_string();
        nodes.run_ok(
            &["cluster", "init", "--administrator", "service/root", "--shards", &shards]
                .into_iter()
                .chain(files)
                .collect::<Vec<_>>(),
        );
        let mut addresses = nodes.endpoints(&(1..=count).collect::<Vec<_>>()).into_iter();
        let (address, second_node_address) = (addresses.next().unwrap(), addresses.next());
        let bank = Self {
            nodes,
            address,
            second_node_address,
            console_address,
            users: BTreeMap::new(),
            last_id: 1_000_000,
        };
        bank.set_up();
        bank
    }

    /// Creates accounts, a loan and a product in each of two currencies.
    fn set_up(&self) {
        let mut lines = Vec::new();
        for (ledger, first) in [(CNY, 1_000), (USD, 2_000)] {
            let accounts = (1..=5).map(|accounts| {
                let id = first + accounts;
                format!(",{{\"id\":\"{id}\",\"ledger\":{ledger},\"code\":1,\"flags\":[\"debits_must_not_exceed_credits\"]}}")
            });
            // The last two accounts belong to one customer.
            let same_customer = [1, 2].map(|number| customer_account_id(first, number));
            let accounts = accounts.chain(same_customer.map(|id| {
                format!(",{{\"id\":\"{id}\",\"ledger\":{ledger},\"code\":1,\"flags\":[\"debits_must_not_exceed_credits\"]}}")
            }));
            lines.push(format!(
                "{{\"op\":\"create_accounts\",\"events\":[{{\"id\":\"{first}\",\"ledger\":{ledger},\"code\":1001}}{}]}}",
                accounts.collect::<String>()
            ));
            let (id, payee, borrower) = (first / 1_000 * 5, first + 1, first + 2);
            lines.push(format!(
                "{{\"op\":\"create_transfers\",\"events\":[{{\"id\":\"{id}\",\"debit_account_id\":\"{first}\",\"credit_account_id\":\"{payee}\",\
                 \"amount\":\"90000000\",\"ledger\":{ledger},\"code\":1}}]}}"
            ));
            let (product, loan) = if ledger == CNY { (102, 17) } else { (103, 18) };
            lines.push(PRODUCT.replace("ID", &product.to_string()).replace("LEDGER", &ledger.to_string()));
            let id = product + 1_000;
            lines.push(format!(
                "{{\"op\":\"disburse\",\"id\":\"{id}\",\"loan_id\":\"{loan}\",\"product_id\":\"{product}\",\"account_id\":\"{borrower}\",\"amount\":\"10000000\",\
                 \"annual_rate\":\"12\",\"periods\":12,\"effective_on\":\"2026-03-02\"}}"
            ));
        }
        for (id, debtor, supplier) in [(9, 1_001, 1_002), (19, 2_001, 2_002)] {
            lines.push(format!(
                "{{\"op\":\"confirm_receivable\",\"id\":\"{id}\",\"debtor_account_id\":\"{debtor}\",\"supplier_account_id\":\"{supplier}\",\
                 \"amount\":\"5000\",\"due_on\":\"2026-06-30\"}}"
            ));
        }
        let output = self.exec("root", &(lines.join("\n") + "\n"));
        assert!(!output.contains("error") && output.matches("created").count() >= 12, "{output}");
    }

    /// Returns a client with the certificate in a user's directory.
    pub(crate) fn client_for_user(&self, name: &str) -> Client {
        self.client_at(&self.address, name)
    }

    /// Returns such a client for the second node.
    pub(crate) fn second_node_client(&self, name: &str) -> Client {
        self.client_at(self.second_node_address.as_ref().unwrap(), name)
    }

    fn client_at(&self, address: &str, name: &str) -> Client {
        let directory = self.nodes.directory().join(name);
        client(address, ClientSecurity::from_directory(&directory, fen_net::SHARED_NODE_DNS_NAME).unwrap())
    }

    pub(crate) async fn access_request(
        &self,
        name: &str,
        request: &AccessControlRequest,
    ) -> Result<AccessReply, String> {
        match self.client_for_user(name).send_access_command(&serde_json::to_string(request).unwrap()).await {
            Ok(reply) => Ok(serde_json::from_str(&reply).unwrap()),
            Err(error) => Err(error.to_string()),
        }
    }

    /// Adds a user with a certificate, roles and browser state.
    pub(crate) async fn add_user(&mut self, name: &str, roles: &[(Role, Scope)]) {
        let ca = CaDirectory::open(&self.nodes.directory().join("authority")).unwrap();
        let (principal, directory): (Principal, _) =
            (name.parse().unwrap(), self.nodes.directory().join(name));
        ca.issue_principal_certificate(&principal, None, &directory, 1).unwrap();
        for (role, scope) in roles {
            let order = AccessCommand::Grant {
                principal: principal.clone(),
                role: *role,
                scope: scope.clone(),
                person: None,
            };
            self.access_request("root", &AccessControlRequest::GrantOrRevokeRole(order)).await.unwrap();
        }
        let security = ClientSecurity::from_directory(&directory, fen_net::SHARED_NODE_DNS_NAME).unwrap();
        let user = User {
            client: client(&self.address, security.clone()),
            security,
            cookies: String::new(),
            form_token: String::new(),
        };
        self.users.insert(name.to_owned(), user);
    }

    pub(crate) async fn enforce_grants(&self, officer: &str) {
        self.access_request(officer, &AccessControlRequest::EnforceGrants).await.unwrap();
    }

    /// Returns the path of a single-use login link.
    pub(crate) async fn link(&self, name: &str) -> String {
        let Ok(AccessReply::LoginLink { url }) =
            self.access_request(name, &AccessControlRequest::CreateLoginLink).await
        else {
            panic!("no link")
        };
        "/".to_owned() + url.split_once("://").unwrap().1.split_once('/').unwrap().1
    }

    /// Fetches a page as a logged-in user.
    pub(crate) fn page(&self, name: &str, path: &str) -> String {
        self.browse(name, "GET", path, "").2
    }

    /// Runs `fen` as a user and returns its output, whether or not it succeeds.
    pub(crate) fn fen(&self, name: &str, arguments: &[&str]) -> String {
        let output = self.fen_command(name, arguments).output().unwrap();
        (String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr)).into_owned()
    }

    /// Builds the command that runs `fen` as a user.
    pub(crate) fn fen_command(&self, name: &str, arguments: &[&str]) -> std::process::Command {
        let mut command = fen();
        command.current_dir(self.nodes.directory()).env("FEN_JSON_ERRORS", "1").args(arguments);
        command.args(["--endpoint", &self.address, "--certificates", name]);
        command
    }

    /// Runs `fen exec` as a user and returns its replies.
    pub(crate) fn exec(&self, name: &str, lines: &str) -> String {
        let certificates = self.nodes.directory().join(name);
        Nodes::exec(&["--endpoint", &self.address, "--certificates", certificates.to_str().unwrap()], lines)
    }

    /// Returns the path of a file in the commands' working directory.
    pub(crate) fn path(&self, name: &str) -> std::path::PathBuf {
        self.nodes.directory().join(name)
    }

    /// Writes a file into the commands' working directory.
    pub(crate) fn write(&self, name: &str, text: &str) {
        let path = self.path(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }

    /// Logs a browser in with a link and stores its form token.
    pub(crate) async fn log_in(&mut self, name: &str) {
        let path = self.link(name).await;
        let (_, head, _) = self.browse(name, "GET", &path, "");
        let cookies = head.lines().filter_map(|line| line.strip_prefix("set-cookie: ")?.split(';').next());
        let cookies = cookies.collect::<Vec<_>>().join("; ");
        self.users.get_mut(name).unwrap().cookies = cookies;
        let (_, _, page) = self.browse(name, "GET", "/console/nodes", "");
        let form_token = page.split("name=\"form\" value=\"").nth(1).and_then(|rest| rest.split('"').next());
        form_token
            .unwrap_or_else(|| panic!("no form: {page}"))
            .clone_into(&mut self.users.get_mut(name).unwrap().form_token);
    }

    /// Requests a console page or submits a form, and confirms the form's review if it has one.
    pub(crate) fn browse(&self, name: &str, method: &str, path: &str, body: &str) -> (u16, String, String) {
        let user = &self.users[name];
        let headers = format!(
            "Origin: http://{}\r\nCookie: {}\r\nContent-Type: application/x-www-form-urlencoded\r\n",
            self.console_address, user.cookies
        );
        let stream = TcpStream::connect(&self.console_address).unwrap();
        let response = exchange(stream, &self.console_address, (method, path), &headers, body);
        let digest =
            response.2.split("name=\"reviewed\" value=\"").nth(1).and_then(|rest| rest.split('"').next());
        match digest {
            Some(digest) if !body.contains("reviewed=") => {
                self.browse(name, method, path, &format!("{body}&reviewed={digest}"))
            }
            Some(_) | None => response,
        }
    }

    /// Makes a REST request with a user's certificate.
    pub(crate) fn rest(&self, name: &str, method: &str, path: &str, body: &str) -> (u16, String, String) {
        let stream = connect_over_tls(&self.address, &self.users[name].security);
        exchange(stream, &self.address, (method, path), "Content-Type: application/json\r\n", body)
    }
}

/// Opens a TLS connection to a node, with the client's certificate if it has one.
pub(crate) fn connect_over_tls(address: &str, security: &ClientSecurity) -> impl Read + Write {
    let mut roots = RootCertStore::empty();
    for root in CertificateDer::pem_slice_iter(security.authority.as_bytes()) {
        roots.add(root.unwrap()).unwrap();
    }
    let config = ClientConfig::builder_with_provider(fen_net::crypto_provider())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(roots);
    let config = if security.certificate.is_empty() {
        config.with_no_client_auth()
    } else {
        let chain =
            CertificateDer::pem_slice_iter(security.certificate.as_bytes()).map(Result::unwrap).collect();
        let key = PrivateKeyDer::from_pem_slice(security.key.as_bytes()).unwrap();
        config.with_client_auth_cert(chain, key).unwrap()
    };
    let server = ServerName::try_from(fen_net::SHARED_NODE_DNS_NAME).unwrap();
    let connection = ClientConnection::new(Arc::new(config), server).unwrap();
    StreamOwned::new(connection, TcpStream::connect(address).unwrap())
}

fn client(address: &str, security: ClientSecurity) -> Client {
    let timeout = Duration::from_secs(20);
    Client::new(&[address.to_owned()], ClientOptions::new(timeout, timeout, Some(security))).unwrap()
}

/// Makes one request on a new connection and returns the status, headers and body.
pub(crate) fn exchange(
    mut stream: impl Read + Write,
    host: &str,
    (method, path): (&str, &str),
    headers: &str,
    body: &str,
) -> (u16, String, String) {
    let length = body.len();
    write!(
        stream,
        "{method} {path} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\nContent-Length: {length}\r\n{headers}\r\n{body}"
    )
    .unwrap();
    let mut reply = Vec::new();
    // The peer may close without a TLS close notification; the response is still complete.
    let _closed = stream.read_to_end(&mut reply);
    let reply = String::from_utf8_lossy(&reply).into_owned();
    let (head, body) = reply.split_once("\r\n\r\n").unwrap_or_else(|| panic!("{method} {path}: {reply}"));
    (head.split(' ').nth(1).unwrap().parse().unwrap(), head.to_owned(), body.to_owned())
}
