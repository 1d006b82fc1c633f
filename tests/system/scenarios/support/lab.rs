//! A network for one cluster: a namespace for each host, and a switch between them. So every host
//! has an address of its own and all the ports that the documents show, and its link can be cut.
//!
//! The switch is a bridge in a namespace of its own. The machine's rules for its bridges do not
//! apply there (Docker drops unknown traffic). The test itself has the address `.1` and reaches
//! every host, whatever links are cut.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::{self, File};
use std::path::PathBuf;
use std::process::Command;
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::succeeded;

/// The number of networks that one machine can use at once.
const NETWORKS: u8 = 64;

/// A network, taken down when dropped.
pub(crate) struct Lab {
    number: u8,
    hosts: Vec<String>,
    /// Names that resolve to another host.
    moved: BTreeMap<String, String>,
    /// Locked while the network is in use. The owner of the lock may remove what a killed test left
    /// behind.
    _lock: File,
}

impl Lab {
    /// Creates a network without hosts.
    pub(crate) fn new() -> Self {
        let folder = PathBuf::from("/run/lock/zkpnet-scenarios");
        fs::create_dir_all(&folder).expect("scenarios need root, to make network namespaces");
        for number in 0..NETWORKS {
            let lock = File::create(folder.join(number.to_string())).unwrap();
            if lock.try_lock().is_err() {
                continue;
            }
            let lab = Self { number, hosts: Vec::new(), moved: BTreeMap::new(), _lock: lock };
            lab.clear();
            lab.build_switch();
            return lab;
        }
        panic!("all {NETWORKS} networks are in use");
    }

    /// Adds a host. All hosts can resolve its name.
    pub(crate) fn add_host(&mut self, name: &str) {
        self.hosts.push(name.to_owned());
        let space = self.namespace(name);
        let switch = self.switch();
        let port = format!("p{}", self.hosts.len());
        run("ip", &["netns", "add", &space]);
        run(
            "ip",
            &[
                "link", "add", &port, "netns", &switch, "type", "veth", "peer", "name", "eth0",
                "netns", &space,
            ],
        );
        run("ip", &["-n", &switch, "link", "set", &port, "master", "bridge", "up"]);
        run(
            "ip",
            &["-n", &space, "address", "add", &format!("{}/24", self.address(name)), "dev", "eth0"],
        );
        run("ip", &["-n", &space, "link", "set", "eth0", "up"]);
        run("ip", &["-n", &space, "link", "set", "lo", "up"]);
        self.write_names();
    }

    /// Makes a name resolve to another host from now on. Open connections do not move.
    pub(crate) fn move_name(&mut self, name: &str, host: &str) {
        self.moved.insert(name.to_owned(), host.to_owned());
        self.write_names();
    }

    fn write_names(&self) {
        let mut names = "127.0.0.1 localhost\n".to_owned();
        for name in &self.hosts {
            let host = self.moved.get(name).unwrap_or(name);
            names.push_str(&format!("{} {name}\n", self.address(host)));
        }
        // `ip netns exec` mounts this file over /etc/hosts. It is rewritten in place, so that
        // running processes see new hosts.
        for host in &self.hosts {
            let folder = PathBuf::from("/etc/netns").join(self.namespace(host));
            fs::create_dir_all(&folder).unwrap();
            fs::write(folder.join("hosts"), &names).unwrap();
        }
    }

    pub(crate) fn address(&self, host: &str) -> String {
        let machine = self
            .hosts
            .iter()
            .position(|known| known == host)
            .unwrap_or_else(|| panic!("no host {host}"));
        format!("10.231.{}.{}", self.number, machine + 11)
    }

    /// A command that runs on the host. It is killed when the test's thread that started it ends.
    pub(crate) fn command(&self, host: &str, program: impl AsRef<OsStr>) -> Command {
        let mut command = Command::new("setpriv");
        command.args(["--pdeathsig", "KILL"]).args(self.launcher(host)).arg(program);
        command
    }

    /// The words that must precede a command line to run it on the host.
    pub(crate) fn launcher(&self, host: &str) -> Vec<String> {
        ["ip", "netns", "exec", &self.namespace(host)].map(str::to_owned).to_vec()
    }

    /// Drops all packets between two hosts, in both directions. Open connections are not closed.
    pub(crate) fn cut(&self, one: &str, other: &str) {
        self.cut_from(one, other);
        self.cut_from(other, one);
    }

    /// Drops what one host sends to another, but not the other direction.
    pub(crate) fn cut_from(&self, sender: &str, receiver: &str) {
        self.firewall("-A", receiver, sender);
    }

    /// Undoes [`cut_from`](Self::cut_from).
    pub(crate) fn heal_from(&self, sender: &str, receiver: &str) {
        self.firewall("-D", receiver, sender);
    }

    /// Limits a host's link to this rate, in each direction. Excess packets wait for up to 200 ms,
    /// and are then dropped.
    pub(crate) fn narrow(&self, host: &str, kilobits: u32) {
        let rate = format!("{kilobits}kbit");
        for [space, device] in self.ends_of_link(host) {
            let filter = ["root", "tbf", "rate", &rate, "burst", "16kb", "latency", "200ms"];
            run("tc", &[&["-n", &space, "qdisc", "add", "dev", &device], &filter[..]].concat());
        }
    }

    /// Undoes [`narrow`](Self::narrow).
    pub(crate) fn widen(&self, host: &str) {
        for [space, device] in self.ends_of_link(host) {
            run("tc", &["-n", &space, "qdisc", "del", "dev", &device, "root"]);
        }
    }

    /// Namespaces and names of the two devices at the ends of a host's link.
    fn ends_of_link(&self, host: &str) -> [[String; 2]; 2] {
        let machine = self.hosts.iter().position(|known| known == host).unwrap();
        [[self.namespace(host), "eth0".to_owned()], [self.switch(), format!("p{}", machine + 1)]]
    }

    /// Drops this share of the packets to a host.
    pub(crate) fn lose(&self, host: &str, share: f32) {
        self.lossy("-A", host, share);
    }

    /// Undoes [`lose`](Self::lose) of the same share.
    pub(crate) fn lose_no_more(&self, host: &str, share: f32) {
        self.lossy("-D", host, share);
    }

    fn lossy(&self, action: &str, host: &str, share: f32) {
        let random = ["-m", "statistic", "--mode", "random", "--probability", &share.to_string()];
        self.rule(action, host, &[&["-i", "eth0"], &random[..]].concat());
    }

    /// Undoes [`cut`](Self::cut).
    pub(crate) fn heal(&self, one: &str, other: &str) {
        self.heal_from(one, other);
        self.heal_from(other, one);
    }

    /// Drops the large packets between a host and all others, as a wrong MTU does.
    pub(crate) fn lose_large(&self, host: &str, is_lost: bool) {
        let action = if is_lost { "-A" } else { "-D" };
        for other in self.hosts.iter().filter(|other| *other != host) {
            for [here, there] in [[host, other], [other, host]] {
                let sender = self.address(there);
                self.rule(action, here, &["-s", &sender, "-m", "length", "--length", "1401:"]);
            }
        }
    }

    /// Drops the packets to one port of a host, except those of the test.
    pub(crate) fn close_port(&self, host: &str, port: u16, is_closed: bool) {
        let test = format!("10.231.{}.1", self.number);
        let filter = ["-i", "eth0", "!", "-s", &test, "-p", "tcp", "--dport", &port.to_string()];
        self.rule(if is_closed { "-A" } else { "-D" }, host, &filter);
    }

    fn firewall(&self, action: &str, here: &str, there: &str) {
        self.rule(action, here, &["-s", &self.address(there)]);
    }

    /// Adds or deletes a rule that drops some of the packets to a host.
    fn rule(&self, action: &str, host: &str, filter: &[&str]) {
        let command = ["netns", "exec", &self.namespace(host), "iptables", "-w", action, "INPUT"];
        run("ip", &[&command[..], filter, &["-j", "DROP"]].concat());
    }

    fn build_switch(&self) {
        let switch = self.switch();
        let cable = self.cable();
        let subnet = format!("10.231.{}.1/24", self.number);
        run("ip", &["netns", "add", &switch]);
        run("ip", &["-n", &switch, "link", "add", "bridge", "type", "bridge"]);
        run("ip", &["-n", &switch, "link", "set", "bridge", "up"]);
        run(
            "ip",
            &["link", "add", &cable, "type", "veth", "peer", "name", "test", "netns", &switch],
        );
        run("ip", &["-n", &switch, "link", "set", "test", "master", "bridge", "up"]);
        run("ip", &["address", "add", &subnet, "dev", &cable]);
        run("ip", &["link", "set", &cable, "up"]);
    }

    /// Kills all processes in this network's namespaces, and removes the namespaces.
    fn clear(&self) {
        let listed = Command::new("ip").args(["netns", "list"]).bounded_output().unwrap();
        let prefix = format!("zkpnet{}-", self.number);
        let spaces = String::from_utf8_lossy(&listed.stdout).into_owned();
        for space in spaces
            .lines()
            .filter_map(|line| line.split(' ').next())
            .filter(|name| name.starts_with(&prefix))
        {
            let inside =
                Command::new("ip").args(["netns", "pids", space]).bounded_output().unwrap();
            for process in String::from_utf8_lossy(&inside.stdout).lines() {
                let _ = Command::new("kill").args(["-KILL", process]).bounded_output();
            }
            let _ = Command::new("ip").args(["netns", "delete", space]).bounded_output();
            let _ = fs::remove_dir_all(PathBuf::from("/etc/netns").join(space));
        }
        // The other end is removed with the switch. This end may exist for a moment longer.
        let _ = Command::new("ip").args(["link", "delete", &self.cable()]).bounded_output();
    }

    fn namespace(&self, host: &str) -> String {
        format!("zkpnet{}-{host}", self.number)
    }

    fn switch(&self) -> String {
        self.namespace("switch")
    }

    fn cable(&self) -> String {
        format!("zkpnet{}", self.number)
    }
}

impl Drop for Lab {
    fn drop(&mut self) {
        self.clear();
    }
}

/// Runs a command that must succeed.
pub(crate) fn run(program: &str, arguments: &[&str]) {
    succeeded(Command::new(program).args(arguments));
}

#[cfg(test)]
mod tests;
