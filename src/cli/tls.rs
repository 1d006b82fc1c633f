//! `zkpnet tls`: creates certificates, a token and a data key for a cluster that has none yet.
//!
//! The command overwrites existing files only with `--force`, since another process may be using
//! them.

mod kubernetes;

use super::terminal::Consent;
use super::{ExitStatus, Failure, print_line, print_note, table};
use anyhow::Context as _;
use std::path::{Path, PathBuf};
use zkpnet_base::tls::{CertRole, DevelopmentCertificates, PemPair, random_secret};
use zkpnet_system::git;

/// Maximum size of a file with a certificate or its key.
const PEM_BYTES_MAX: u64 = 1 << 20;

/// Arguments of `zkpnet tls`.
#[derive(Debug, clap::Args)]
pub struct TlsArgs {
    #[command(subcommand)]
    command: TlsCommand,
}

#[derive(Debug, clap::Subcommand)]
enum TlsCommand {
    /// Make a certificate authority and one certificate for each role, for development
    Init(InitArgs),
    /// Make a certificate with an existing authority: for another machine, or to replace a
    /// certificate that expires
    Issue(IssueArgs),
    /// Make a token for `cluster.token_file`
    Token(SecretArgs),
    /// Make a data key for `storage.key_file`; all coordinators need the same one
    DataKey(SecretArgs),
    /// In the Helm chart's pod: make the secrets that its namespace lacks, and permit the
    /// cluster's first start
    Kubernetes(kubernetes::Args),
}

#[derive(Debug, clap::Args)]
struct InitArgs {
    /// Directory to write to
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
    /// Host name or IP address at which coordinators and gateways are reached; may be repeated
    #[arg(long = "host", value_name = "NAME", required = true)]
    hosts: Vec<String>,
    #[command(flatten)]
    replace: Replace,
}

#[derive(Debug, clap::Args)]
struct IssueArgs {
    /// Directory with the authority's ca.pem and ca-key.pem, as `tls init` or `cluster init` wrote
    /// them
    #[arg(long, value_name = "DIR")]
    authority: PathBuf,
    /// The role that the certificate is for: coordinator, worker, gateway or admin
    #[arg(long, value_parser = role)]
    role: CertRole,
    /// Host name or IP address at which a coordinator or gateway is reached; may be repeated
    #[arg(long = "host", value_name = "NAME")]
    hosts: Vec<String>,
    /// Directory to write the certificate and its key to
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
    #[command(flatten)]
    replace: Replace,
}

fn role(name: &str) -> Result<CertRole, String> {
    let found = CertRole::ALL.into_iter().find(|role| role.name() == name);
    found.ok_or_else(|| "expected coordinator, worker, gateway or admin".to_owned())
}

#[derive(Debug, clap::Args)]
struct SecretArgs {
    /// File to write to, readable by its owner only
    #[arg(long, value_name = "FILE")]
    out: PathBuf,
    #[command(flatten)]
    replace: Replace,
}

/// Whether files that exist may be overwritten.
#[derive(Clone, Copy, Debug, clap::Args)]
struct Replace {
    /// Replace files that exist
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    consent: Consent,
}

pub(super) fn run(args: &TlsArgs) -> Result<ExitStatus, Failure> {
    match &args.command {
        TlsCommand::Init(args) => {
            let verdict = write_all(&certificates(args).map_err(Failure::Usage)?, args.replace)?;
            if verdict == ExitStatus::Done {
                print_note(
                    "ca-key.pem can issue certificates of every role: no process needs it, keep it \
                     elsewhere",
                );
            }
            Ok(verdict)
        }
        TlsCommand::Issue(args) => write_all(&issue(args).map_err(Failure::Usage)?, args.replace),
        TlsCommand::Token(args) => {
            secret(args, "cluster.token_file of every process of the cluster")
        }
        TlsCommand::DataKey(args) => data_key(args),
        TlsCommand::Kubernetes(args) => kubernetes::run(args).map(|()| ExitStatus::Done),
    }
}

/// A file to write, and its permissions.
struct Output {
    path: PathBuf,
    content: zeroize::Zeroizing<String>,
    readers: Readers,
    purpose: String,
}

#[derive(Clone, Copy)]
enum Readers {
    Owner,
    Everybody,
}

/// Writes all files and prints where they belong. If one exists already, writes none.
fn write_all(outputs: &[Output], replace: Replace) -> Result<ExitStatus, Failure> {
    if !may_write(outputs.iter().map(|output| output.path.as_path()), NO_COPY, replace)? {
        return Ok(ExitStatus::No);
    }
    for output in outputs {
        write(output).map_err(Failure::Usage)?;
    }
    let row = |output: &Output| vec![output.path.display().to_string(), output.purpose.clone()];
    print_line(&table(&["FILE", "GOES TO"], &outputs.iter().map(row).collect::<Vec<_>>()))?;
    Ok(ExitStatus::Done)
}

fn certificates(args: &InitArgs) -> anyhow::Result<Vec<Output>> {
    let made = DevelopmentCertificates::new()?;
    let PemPair { certificate, key } = made.authority().clone();
    let file = |name: &str| args.out.join(name);
    let everybody = "ca_file of every process".to_owned();
    let mut outputs = vec![
        Output {
            path: file(CA),
            content: certificate.into(),
            readers: Readers::Everybody,
            purpose: everybody,
        },
        Output {
            path: file(CA_KEY),
            content: key,
            readers: Readers::Owner,
            purpose: "no process".to_owned(),
        },
    ];
    for role in CertRole::ALL {
        outputs.extend(pair(
            &args.out,
            role,
            &format!("every {role}"),
            made.issue(role, &args.hosts)?,
        ));
    }
    Ok(outputs)
}

/// The authority's files.
pub(super) const CA: &str = "ca.pem";
pub(super) const CA_KEY: &str = "ca-key.pem";

pub(super) fn read_authority(folder: &Path) -> anyhow::Result<DevelopmentCertificates> {
    let read =
        |name: &str| zkpnet_offline::typed_file::read_text(&folder.join(name), PEM_BYTES_MAX);
    let authority = PemPair { certificate: read(CA)?.to_string(), key: read(CA_KEY)? };
    DevelopmentCertificates::of_authority(authority)
        .with_context(|| format!("the authority in {} cannot be used", folder.display()))
}

fn issue(args: &IssueArgs) -> anyhow::Result<[Output; 2]> {
    if args.hosts.is_empty() && matches!(args.role, CertRole::Coordinator | CertRole::Gateway) {
        anyhow::bail!(
            "others connect to a {}, and look for its address in the certificate: name it with \
             --host",
            args.role
        );
    }
    let authority = read_authority(&args.authority)?;
    let holders =
        if args.hosts.is_empty() { format!("any {}", args.role) } else { args.hosts.join(", ") };
    Ok(pair(&args.out, args.role, &holders, authority.issue(args.role, &args.hosts)?))
}

/// The files of one certificate, and the machines that they are for.
fn pair(folder: &Path, role: CertRole, holders: &str, pair: PemPair) -> [Output; 2] {
    let (cert, key) = settings(role, holders);
    let path = folder.join(format!("{role}.pem"));
    let key_path = folder.join(format!("{role}-key.pem"));
    [
        Output {
            path,
            content: pair.certificate.into(),
            readers: Readers::Everybody,
            purpose: cert,
        },
        Output { path: key_path, content: pair.key, readers: Readers::Owner, purpose: key },
    ]
}

/// The settings that name a role's certificate and key.
fn settings(role: CertRole, holders: &str) -> (String, String) {
    match role {
        CertRole::Coordinator => {
            (format!("raft.cert_file of {holders}"), format!("raft.key_file of {holders}"))
        }
        CertRole::Worker => {
            (format!("worker.cert_file of {holders}"), format!("worker.key_file of {holders}"))
        }
        CertRole::Gateway => ("the gateway".to_owned(), "the gateway".to_owned()),
        CertRole::Admin => (
            "the administrator of the cluster".to_owned(),
            "the same person, and nobody else".to_owned(),
        ),
    }
}

/// Replaces no key without keeping it: without the old one, the inputs of open tasks are lost.
fn data_key(args: &SecretArgs) -> Result<ExitStatus, Failure> {
    if !may_write([args.out.as_path()], "The old key is kept in another file.", args.replace)? {
        return Ok(ExitStatus::No);
    }
    let old = keep_copy(&args.out).map_err(Failure::Usage)?;
    write_secret(&args.out, "storage.key_file of every coordinator; keep a copy of it")?;
    if let Some(old) = old {
        print_note(&format!(
            "the old key is in {}; to open the inputs of open tasks, add its line to the new file \
             (docs/rotation.md, \"The data key\")",
            old.display()
        ));
    }
    Ok(ExitStatus::Done)
}

/// Gives a file, if there is one, a second name that is not in use yet. Writing a new file under
/// the first name does not change it.
fn keep_copy(path: &Path) -> anyhow::Result<Option<PathBuf>> {
    let exists = |path: &Path| path.symlink_metadata().is_ok();
    if !exists(path) {
        return Ok(None);
    }
    let name = |number: u32| path.with_added_extension(format!("old-{number}"));
    let mut number = 1;
    while exists(&name(number)) {
        number += 1;
    }
    let copy = name(number);
    std::fs::hard_link(path, &copy)
        // Not every file system has hard links.
        .or_else(|_| {
            std::io::copy(
                &mut std::fs::File::open(path)?,
                &mut zkpnet_system::create_private(&copy)?,
            )
            .map(drop)
        })
        .with_context(|| format!("cannot keep the old key in {}", copy.display()))?;
    Ok(Some(copy))
}

fn secret(args: &SecretArgs, purpose: &str) -> Result<ExitStatus, Failure> {
    if !may_write([args.out.as_path()], NO_COPY, args.replace)? {
        return Ok(ExitStatus::No);
    }
    write_secret(&args.out, purpose)?;
    Ok(ExitStatus::Done)
}

fn write_secret(path: &Path, purpose: &str) -> Result<(), Failure> {
    let content = random_secret().context("cannot make a secret").map_err(Failure::Usage)?;
    let output = Output {
        path: path.to_owned(),
        content: format!("{}\n", *content).into(),
        readers: Readers::Owner,
        purpose: purpose.to_owned(),
    };
    write(&output).map_err(Failure::Usage)?;
    print_line(&format!("{} goes to {}", output.path.display(), output.purpose))?;
    Ok(())
}

/// What the question before most replacements says about the old content.
const NO_COPY: &str = "No copy of the old content is kept.";

/// Checks all paths before anything is written, since an incomplete set of files would be useless.
fn may_write<'a>(
    paths: impl IntoIterator<Item = &'a Path>,
    consequence: &str,
    replace: Replace,
) -> Result<bool, Failure> {
    let existing: Vec<String> = paths
        .into_iter()
        .filter(|path| path.symlink_metadata().is_ok())
        .map(|path| path.display().to_string())
        .collect();
    let existing = existing.join(", ");
    if existing.is_empty() {
        return Ok(true);
    }
    if !replace.force {
        let text = format!("{existing} exists already; --force replaces it");
        return Err(Failure::Usage(anyhow::anyhow!(text)));
    }
    let question = || format!("Replace {existing}? {consequence}");
    Ok(replace.consent.is_given(question)?)
}

fn write(output: &Output) -> anyhow::Result<()> {
    let written = match output.readers {
        Readers::Owner => git::write_secret(&output.path, output.content.as_bytes()),
        Readers::Everybody => make_folder(&output.path)
            .and_then(|()| std::fs::write(&output.path, output.content.as_bytes())),
    };
    written.with_context(|| format!("cannot write {}", output.path.display()))
}

fn make_folder(path: &Path) -> std::io::Result<()> {
    git::create_ignored(path.parent().unwrap_or(path), |folder| std::fs::create_dir_all(folder))
}

#[cfg(test)]
mod tests {
    use super::*;
    use zkpnet_base::tls::{ClusterToken, TlsFiles, TlsMaterial};

    /// Consent is given, because the tests may run on a terminal.
    fn replace(force: bool) -> Replace {
        Replace { force, consent: Consent { yes: true } }
    }

    fn init_in(folder: &Path, force: bool) -> Result<ExitStatus, Failure> {
        run(&TlsArgs {
            command: TlsCommand::Init(InitArgs {
                out: folder.join("made"),
                hosts: vec!["coordinator-1".to_owned(), "127.0.0.1".to_owned()],
                replace: replace(force),
            }),
        })
    }

    fn is_private(path: &Path) -> bool {
        zkpnet_system::access(&std::fs::File::open(path).unwrap()).unwrap().is_private
    }

    #[test]
    fn what_is_made_can_be_used_and_keys_are_their_owners_alone() {
        let folder = tempfile::tempdir().unwrap();
        assert!(matches!(init_in(folder.path(), false), Ok(ExitStatus::Done)));
        let made = folder.path().join("made");
        for role in CertRole::ALL {
            let key = made.join(format!("{role}-key.pem"));
            assert!(is_private(&key), "{role}");
            let cert = made.join(format!("{role}.pem"));
            let ca = Some(made.join("ca.pem"));
            TlsMaterial::open(TlsFiles { cert, key, ca }).unwrap();
        }
        assert!(is_private(&made.join("ca-key.pem")));
    }

    #[test]
    fn the_authority_that_is_there_issues_a_certificate_for_one_more_machine() {
        let folder = tempfile::tempdir().unwrap();
        init_in(folder.path(), false).unwrap();
        let made = folder.path().join("made");
        let issue = |role, hosts: &[&str]| {
            let authority = made.clone();
            let out = folder.path().join("more");
            let hosts = hosts.iter().map(|&host| host.to_owned()).collect();
            run(&TlsArgs {
                command: TlsCommand::Issue(IssueArgs {
                    authority,
                    role,
                    hosts,
                    out,
                    replace: replace(false),
                }),
            })
        };
        assert!(
            matches!(issue(CertRole::Coordinator, &[]), Err(Failure::Usage(_))),
            "nobody could connect to it"
        );
        issue(CertRole::Coordinator, &["coordinator-4"]).unwrap();
        issue(CertRole::Worker, &[]).unwrap();
        assert!(
            matches!(issue(CertRole::Worker, &[]), Err(Failure::Usage(_))),
            "it replaced a file"
        );
        let more = folder.path().join("more");
        for role in ["coordinator", "worker"] {
            let cert = more.join(format!("{role}.pem"));
            let key = more.join(format!("{role}-key.pem"));
            assert!(is_private(&key));
            TlsMaterial::open(TlsFiles { cert, key, ca: Some(made.join("ca.pem")) }).unwrap();
        }
    }

    #[test]
    fn a_certificate_for_one_machine_is_not_said_to_go_to_every_other() {
        let folder = tempfile::tempdir().unwrap();
        init_in(folder.path(), false).unwrap();
        let purposes = |role, hosts: &[&str]| {
            let hosts = hosts.iter().map(|&host| host.to_owned()).collect();
            let authority = folder.path().join("made");
            let out = folder.path().join("more");
            issue(&IssueArgs { authority, role, hosts, out, replace: replace(false) })
                .unwrap()
                .map(|output| output.purpose)
        };
        let of_one = ["raft.cert_file of coordinator-4", "raft.key_file of coordinator-4"];
        assert_eq!(purposes(CertRole::Coordinator, &["coordinator-4"]), of_one);
        assert_eq!(purposes(CertRole::Worker, &[])[0], "worker.cert_file of any worker");
    }

    #[test]
    fn files_that_exist_are_kept_unless_told_otherwise() {
        let folder = tempfile::tempdir().unwrap();
        init_in(folder.path(), false).unwrap();
        let certificate = folder.path().join("made/worker.pem");
        let first = std::fs::read(&certificate).unwrap();
        std::fs::remove_file(folder.path().join("made/ca.pem")).unwrap();
        assert!(matches!(init_in(folder.path(), false), Err(Failure::Usage(_))));
        assert!(!folder.path().join("made/ca.pem").exists(), "half a set was written");
        assert_eq!(std::fs::read(&certificate).unwrap(), first);
        init_in(folder.path(), true).unwrap();
        assert_ne!(std::fs::read(&certificate).unwrap(), first);
    }

    #[test]
    fn a_token_and_a_data_key_are_what_their_readers_expect() {
        let folder = tempfile::tempdir().unwrap();
        let token = folder.path().join("token");
        let key = folder.path().join("data.key");
        let args = |out: &Path, force| SecretArgs { out: out.to_owned(), replace: replace(force) };
        run(&TlsArgs { command: TlsCommand::Token(args(&token, false)) }).unwrap();
        run(&TlsArgs { command: TlsCommand::DataKey(args(&key, false)) }).unwrap();
        assert!(ClusterToken::read(&token).is_ok());
        assert!(is_private(&token) && is_private(&key));
        assert!(zkpnet_sealing::DataKey::load_or_create(&key).is_ok());
        let before = std::fs::read(&key).unwrap();
        assert!(run(&TlsArgs { command: TlsCommand::DataKey(args(&key, false)) }).is_err());
        assert_eq!(std::fs::read(&key).unwrap(), before, "a data key was lost");
    }

    #[test]
    fn a_replaced_data_key_is_kept_under_another_name() {
        let folder = tempfile::tempdir().unwrap();
        let key = folder.path().join("data.key");
        let mut keys = Vec::new();
        for _ in 0..3 {
            let args = SecretArgs { out: key.clone(), replace: replace(true) };
            run(&TlsArgs { command: TlsCommand::DataKey(args) }).unwrap();
            keys.push(std::fs::read(&key).unwrap());
        }
        for (number, old) in (1..).zip(&keys[..2]) {
            let copy = folder.path().join(format!("data.key.old-{number}"));
            assert_eq!((std::fs::read(&copy).unwrap(), is_private(&copy)), (old.clone(), true));
        }
        assert!(keys[0] != keys[1] && keys[1] != keys[2]);
        assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 3);
    }
}
