//! A relay in front of the S3 server, which holds a transfer up at a chosen byte.

use std::io::{Read as _, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;
use zkpnet_test_support::poll_until;

#[derive(Clone, Copy)]
pub(crate) enum Way {
    ToServer,
    FromServer,
}

/// How many bytes may still pass each way.
type Budgets = Arc<[AtomicI64; 2]>;

/// Its threads end with the test program.
pub(crate) struct Relay {
    pub(crate) url: String,
    budgets: Budgets,
}

impl Relay {
    pub(crate) fn to(server: String) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let budgets: Budgets = Arc::new([i64::MAX; 2].map(AtomicI64::new));
        let shared = Arc::clone(&budgets);
        std::thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let Ok(server) = TcpStream::connect(&server) else { continue };
                let copies = [&client, &server].map(|stream| stream.try_clone().unwrap());
                for (way, ends) in [(Way::ToServer, copies), (Way::FromServer, [server, client])] {
                    let budgets = Arc::clone(&shared);
                    std::thread::spawn(move || pass(ends, &budgets[way as usize]));
                }
            }
        });
        Self { url, budgets }
    }

    pub(crate) fn hold_after(&self, way: Way, bytes: i64) {
        self.budgets[way as usize].store(bytes, Ordering::SeqCst);
    }

    pub(crate) fn until_it_holds(&self) {
        let holds = || self.budgets.iter().any(|left| left.load(Ordering::SeqCst) < 0);
        poll_until("a transfer to be held up", || holds().then_some(()));
    }

    /// Ends the connections that are held up, and lets later ones pass.
    pub(crate) fn reset(&self) {
        self.budgets.iter().for_each(|left| left.store(i64::MAX, Ordering::SeqCst));
    }
}

fn pass([mut from, mut to]: [TcpStream; 2], budget: &AtomicI64) {
    let mut chunk = vec![0; 64 << 10];
    while let Ok(length @ 1..) = from.read(&mut chunk) {
        if budget.fetch_sub(length as i64, Ordering::SeqCst) < length as i64 {
            while budget.load(Ordering::SeqCst) < 0 {
                std::thread::sleep(Duration::from_millis(10));
            }
            break;
        }
        if to.write_all(&chunk[..length]).is_err() {
            break;
        }
    }
    let _ = [from, to].map(|end| end.shutdown(Shutdown::Both));
}
