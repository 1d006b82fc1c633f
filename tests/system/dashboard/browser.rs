//! Drives Chromium through its DevTools protocol, over two pipes.

use serde_json::{Value, json};
use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use zkpnet_test_support::{LIMIT, poll_until};

/// Messages end with this byte.
const END: u8 = 0;
/// The browser expects its pipes at the descriptors 3 and 4.
const START: &str = r#"exec chromium "$@" 3<&0 4>&1 1>&2"#;
/// A name of the loopback address. The browser treats it as any host with plain HTTP, and sends it
/// no `Sec-Fetch-Site`.
pub(crate) const PLAIN_HOST: &str = "zkp.test";

/// A browser with one page. It is killed when dropped.
pub(crate) struct Browser {
    process: Child,
    input: ChildStdin,
    messages: Receiver<Value>,
    /// The page's session. The first messages are for the browser itself.
    session: Option<String>,
    latest: u64,
    /// What the page has reported.
    events: Vec<Value>,
    _profile: tempfile::TempDir,
}

impl Drop for Browser {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

impl Browser {
    pub(crate) fn start() -> Self {
        let profile = tempfile::tempdir().unwrap();
        let mut command = Command::new("sh");
        command.args(["-c", START, "chromium", "--headless", "--no-sandbox", "--disable-gpu"]);
        command.args(["--remote-debugging-pipe", "--hide-scrollbars", "--no-proxy-server"]);
        command.arg(format!("--host-resolver-rules=MAP {PLAIN_HOST} 127.0.0.1"));
        command.arg(format!("--user-data-dir={}", profile.path().display()));
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
        let mut process = command.spawn().unwrap();
        let input = process.stdin.take().unwrap();
        let output = process.stdout.take().unwrap();
        let (sender, messages) = channel();
        std::thread::spawn(move || {
            for message in BufReader::new(output).split(END) {
                let message = message.ok().and_then(|text| serde_json::from_slice(&text).ok());
                if message.is_none_or(|message| sender.send(message).is_err()) {
                    break;
                }
            }
        });
        let session = None;
        let latest = 0;
        let events = Vec::new();
        let mut browser =
            Self { process, input, messages, session, latest, events, _profile: profile };
        let target = browser.call("Target.createTarget", json!({"url": "about:blank"}));
        let target = json!({"targetId": target["targetId"], "flatten": true});
        let session = browser.call("Target.attachToTarget", target);
        browser.session = session["sessionId"].as_str().map(str::to_owned);
        for domain in ["Page", "Runtime", "Log", "Network"] {
            browser.call(&format!("{domain}.enable"), json!({}));
        }
        browser.call("Page.setLifecycleEventsEnabled", json!({"enabled": true}));
        browser.resize(1280, 900);
        browser
    }

    fn call(&mut self, method: &str, params: Value) -> Value {
        let response = self.try_call(method, params);
        assert!(response["error"].is_null(), "{method}: {response}");
        response["result"].clone()
    }

    fn try_call(&mut self, method: &str, params: Value) -> Value {
        self.latest += 1;
        let mut message = json!({"id": self.latest, "method": method, "params": params});
        if let Some(session) = &self.session {
            message["sessionId"] = json!(session);
        }
        self.input.write_all(format!("{message}\0").as_bytes()).unwrap();
        loop {
            let response = self.next();
            if response["id"] == self.latest {
                return response;
            }
            self.events.push(response);
        }
    }

    fn next(&mut self) -> Value {
        let message = self.messages.recv_timeout(LIMIT);
        message.expect("Chromium does not answer; the Debian package `chromium` has it")
    }

    pub(crate) fn resize(&mut self, width: u32, height: u32) {
        let size =
            json!({"width": width, "height": height, "deviceScaleFactor": 1, "mobile": false});
        self.call("Emulation.setDeviceMetricsOverride", size);
    }

    /// Pages that are opened from now on run no scripts of their own.
    pub(crate) fn turn_off_scripts(&mut self) {
        self.call("Emulation.setScriptExecutionDisabled", json!({"value": true}));
    }

    /// Opens an address, and waits until the page is loaded.
    pub(crate) fn open(&mut self, url: &str) {
        let loader = self.call("Page.navigate", json!({"url": url}))["loaderId"].clone();
        // The previous page can report its own load after this call.
        let is_loaded = |event: &Value| {
            event["params"]["name"] == "load" && event["params"]["loaderId"] == loader
        };
        while !self.events.iter().any(is_loaded) {
            let event = self.next();
            self.events.push(event);
        }
    }

    /// The value of an expression on the page. Promises are awaited.
    pub(crate) fn value(&mut self, expression: &str) -> Value {
        let params = json!({"expression": expression, "awaitPromise": true, "returnByValue": true});
        let response = self.call("Runtime.evaluate", params);
        assert!(response["exceptionDetails"].is_null(), "{expression}: {response}");
        response["result"]["value"].clone()
    }

    /// The texts of all elements that a selector finds. Empty while another page is loaded.
    pub(crate) fn texts(&mut self, selector: &str) -> Vec<String> {
        let list = format!("document.querySelectorAll({})", json!(selector));
        let texts = format!("[...{list}].map((it) => it.textContent.trim())");
        // A page shows its first elements before it has the others, and before its script runs.
        let expression = format!("document.readyState === 'complete' ? {texts} : []");
        let params = json!({"expression": expression, "returnByValue": true});
        let response = self.try_call("Runtime.evaluate", params);
        serde_json::from_value(response["result"]["result"]["value"].clone()).unwrap_or_default()
    }

    /// Waits until the page has an element with this text in it. The page may load meanwhile.
    pub(crate) fn until_says(&mut self, selector: &str, text: &str) {
        poll_until(&format!("{selector} to say {text:?}"), || {
            self.texts(selector).iter().any(|shown| shown.contains(text)).then_some(())
        });
    }

    pub(crate) fn click(&mut self, selector: &str) {
        self.value(&format!("document.querySelector({}).click()", json!(selector)));
    }

    /// Writes into fields, which are found by selectors.
    pub(crate) fn fill(&mut self, fields: &[(&str, &str)]) {
        for (selector, text) in fields {
            let field = format!("document.querySelector({})", json!(selector));
            self.value(&format!("{field}.value = {}", json!(text)));
            self.value(&format!("{field}.dispatchEvent(new Event('input', {{bubbles: true}}))"));
        }
    }

    /// Chooses files in the form of the page.
    pub(crate) fn choose(&mut self, files: &[String]) {
        let expression = json!({"expression": "document.querySelector('input[type=file]')"});
        let input = self.call("Runtime.evaluate", expression);
        let input = input["result"]["objectId"].clone();
        self.call("DOM.setFileInputFiles", json!({"files": files, "objectId": input}));
    }

    /// What a person sees in the console: errors, warnings and texts of scripts.
    pub(crate) fn console(&self) -> Vec<&Value> {
        let methods = ["Log.entryAdded", "Runtime.consoleAPICalled", "Runtime.exceptionThrown"];
        let is_wanted = |event: &&Value| methods.iter().any(|method| event["method"] == *method);
        self.events.iter().filter(is_wanted).collect()
    }

    /// The addresses that the pages have requested.
    pub(crate) fn requested(&self) -> Vec<&str> {
        let sent =
            self.events.iter().filter(|event| event["method"] == "Network.requestWillBeSent");
        sent.filter_map(|event| event["params"]["request"]["url"].as_str()).collect()
    }
}
