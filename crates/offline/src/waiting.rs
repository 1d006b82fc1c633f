//! A line on standard error that tells what a command is waiting for, and for how long. It is
//! rewritten, and disappears when the command goes on. Only terminals get it.

use super::print::{escaped, is_screen};
use std::io::{self, Write};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// The pause before the line is written and between two times. Commands that end sooner show none.
const EVERY: Duration = Duration::from_millis(400);

/// The line exists until this is dropped. Drop it before the command prints anything.
pub struct Waiting {
    text: Arc<Mutex<String>>,
    /// `None` if nothing is shown. The thread ends when the sender is dropped.
    writer: Option<(Sender<()>, JoinHandle<()>)>,
}

impl Waiting {
    pub fn new(text: &str) -> Self {
        let stream = io::stderr();
        if is_screen(&stream) {
            Self::on(stream, text)
        } else {
            Self { text: Arc::default(), writer: None }
        }
    }

    fn on(stream: impl Write + Send + 'static, text: &str) -> Self {
        let text = Arc::new(Mutex::new(text.to_owned()));
        let shown = Arc::clone(&text);
        let (end, ended) = channel();
        let thread = std::thread::Builder::new().spawn(move || rewrite(stream, &shown, &ended));
        // Without a thread, the command works as well.
        Self { text, writer: thread.ok().map(|thread| (end, thread)) }
    }

    /// Whether there is a terminal that shows the line.
    pub const fn is_shown(&self) -> bool {
        self.writer.is_some()
    }

    pub fn say(&self, text: String) {
        *self.text.lock().unwrap_or_else(PoisonError::into_inner) = text;
    }
}

impl Drop for Waiting {
    fn drop(&mut self) {
        if let Some((end, thread)) = self.writer.take() {
            drop(end);
            // If the thread has panicked, the line is left on the screen.
            let _ = thread.join();
        }
    }
}

fn rewrite(mut stream: impl Write, text: &Mutex<String>, ended: &Receiver<()>) {
    let began = Instant::now();
    let mut last = String::new();
    while ended.recv_timeout(EVERY) == Err(RecvTimeoutError::Timeout) {
        let text = escaped(&text.lock().unwrap_or_else(PoisonError::into_inner), &[]);
        let so_far = humantime::format_duration(Duration::from_secs(began.elapsed().as_secs()));
        let line = format!("{text}, {so_far}");
        if line != last {
            // A narrow window cuts the line off (`?7l`). If the line wrapped, only its last row
            // could be rewritten.
            let _ = write!(stream, "\r\u{1b}[?7l{line}\u{1b}[K\u{1b}[?7h");
            let _ = stream.flush();
            last = line;
        }
    }
    if !last.is_empty() {
        let _ = write!(stream, "\r\u{1b}[K");
        let _ = stream.flush();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Clone, Default)]
    struct Screen(Arc<Mutex<Vec<u8>>>);

    impl Write for Screen {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0.lock().unwrap().write(bytes)
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    impl Screen {
        fn text(&self) -> String {
            String::from_utf8(self.0.lock().unwrap().clone()).unwrap()
        }

        fn until_it_has(&self, text: &str) {
            let began = Instant::now();
            while !self.text().contains(text) {
                assert!(began.elapsed() < Duration::from_secs(30), "{:?}", self.text());
                std::thread::sleep(Duration::from_millis(10));
            }
        }
    }

    #[test]
    fn the_line_is_rewritten_and_removed_in_the_end() {
        let screen = Screen::default();
        let waiting = Waiting::on(screen.clone(), "pending");
        screen.until_it_has("\r\u{1b}[?7lpending, ");
        waiting.say("a\u{7}\n.zkey".to_owned());
        screen.until_it_has("\r\u{1b}[?7la\\u0007\\u000a.zkey, ");
        drop(waiting);
        assert!(screen.text().ends_with("\u{1b}[?7h\r\u{1b}[K"), "{:?}", screen.text());
        assert!(!screen.text().contains('\n'));
    }

    #[test]
    fn a_command_that_ends_soon_shows_nothing() {
        let screen = Screen::default();
        let (end, ended) = channel();
        drop(end);
        rewrite(screen.clone(), &Mutex::new("pending".to_owned()), &ended);
        assert_eq!(screen.text(), "");
    }
}
