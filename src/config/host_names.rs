//! The host names of a node.

use super::Config;
use super::layers::PLACEHOLDER;
use super::values::Host;

impl Config {
    /// The names under which clients may ask this node, besides addresses and `localhost`.
    #[must_use]
    pub fn host_names(&self) -> Vec<String> {
        let http = &self.http;
        let machine = super::system::host_name();
        let hosts = [&http.host, http.advertise_address.host(), self.raft.advertise_address.host()];
        let own = hosts.into_iter().map(Host::as_str).chain([self.coordinator.id.as_str()]);
        let own = own.filter(|name| *name != PLACEHOLDER).chain(machine.as_deref().map(str::trim));
        own.chain(http.allowed_hosts.iter().map(Host::as_str)).map(str::to_owned).collect()
    }
}
