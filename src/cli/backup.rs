//! `zkpnet cluster backup`, `backup verify` and `restore`. A backup is written to a file that ends
//! in `.part`. It gets its final name only after it is complete and was checked. A backup to
//! standard output is checked while it passes.

mod stream;

use self::stream::Stream;
use super::client::Client;
use super::cluster_files::section;
use super::context::{Access, COORDINATOR};
use super::leader::at_newest_member;
use super::node_args::LoadArgs;
use super::{
    ExitStatus, Failure, Format, Printer, duration, member, print_note, printable, size_text, table,
};
use anyhow::{Context as _, anyhow, bail};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fs;
use std::io::{self, IsTerminal as _, Read, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;
use zkpnet_api::FileList;
use zkpnet_backup::{
    self as backup, BackupError, Checked, Destination, KeysIncluded, Losses, Manifest, OnLoss,
    OnOtherKey, RestoreRequest, Restored, StoppedNode,
};
use zkpnet_base::system::{close_standard_output, protect_process};
use zkpnet_config::{Role, load};
use zkpnet_ledger::LogIndex;
use zkpnet_offline::print::tell;
use zkpnet_offline::waiting::Waiting;
use zkpnet_raft::{Founder, NodeId};
use zkpnet_store::bucket::Bucket;

/// Printed whenever a backup is taken or checked: without the data key the inputs cannot be
/// recovered.
const DATA_KEY_NOTE: &str = "the data key (storage.key_file) is NOT in the backup: keep a copy of \
                             it elsewhere, without it no queued task can be proved after a restore";

/// What is shown while a backup is read back.
const CHECKING: &str = "checking the backup";
const TAKEN: &str = "the backup was taken and checked";
/// The file name that means standard input or output.
const STANDARD_STREAM: &str = "-";
/// What errors call a backup on its way to standard output.
const STREAMED: &str = "the backup";

#[derive(Debug, clap::Args)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub(super) struct BackupArgs {
    #[command(subcommand)]
    command: Option<BackupCommand>,
    #[command(flatten)]
    take: TakeArgs,
}

#[derive(Debug, clap::Subcommand)]
enum BackupCommand {
    /// Check a whole backup; needs no running service
    Verify(VerifyArgs),
}

#[derive(Debug, clap::Args)]
struct VerifyArgs {
    /// The backup, or - for standard input
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// The data key (storage.key_file); needed only if the command reports that large inputs were
    /// not checked
    #[arg(long, value_name = "FILE")]
    key_file: Option<PathBuf>,
    /// Output format
    #[arg(long, short, value_enum, default_value_t = Format::Text)]
    output: Format,
}

#[derive(Debug, clap::Args)]
struct TakeArgs {
    /// The file to write, which must not exist yet, or - for standard output
    #[arg(long, value_name = "FILE", required = true)]
    out: Option<PathBuf>,
    /// Leave out the files of the proving keys: they are large and do not change
    #[arg(long)]
    without_keys: bool,
    /// List required files that are gone as lost, instead of failing; after a restore, the tasks
    /// that need them fail
    #[arg(long)]
    accept_loss: bool,
    /// The data key (storage.key_file); needed only if the command reports that large inputs were
    /// not checked
    #[arg(long, value_name = "FILE")]
    key_file: Option<PathBuf>,
    #[command(flatten)]
    access: Access,
    /// Time limit of the backup
    #[arg(long, default_value = "1h", value_name = "DURATION", value_parser = duration)]
    time_limit: Duration,
    /// Read the raft.data_dir of a stopped coordinator instead, such as the last one after the
    /// majority was lost; --config names its bucket, if it has one
    #[arg(long, value_name = "DIR")]
    from_data_dir: Option<PathBuf>,
    /// With --from-data-dir: the coordinator's storage.keys_dir [default: keys beside the folder]
    #[arg(long, value_name = "DIR", requires = "from_data_dir")]
    keys_dir: Option<PathBuf>,
    /// Output format
    #[arg(long, short, value_enum, default_value_t = Format::Text)]
    output: Format,
}

#[derive(Debug, clap::Args)]
pub(super) struct RestoreArgs {
    /// The backup
    #[arg(value_name = "FILE")]
    file: PathBuf,
    #[command(flatten)]
    load: LoadArgs,
    /// The coordinator's name
    #[arg(long, value_name = "NAME")]
    id: Option<String>,
    /// Folder for all stored data
    #[arg(long, value_name = "FOLDER")]
    data_dir: Option<String>,
    /// Restore although the backup's data key is lost; open tasks fail, and webhooks need new
    /// secrets
    #[arg(long)]
    without_data_key: bool,
    /// Output format
    #[arg(long, short, value_enum, default_value_t = Format::Text)]
    output: Format,
}

pub(super) fn backup(args: &BackupArgs) -> Result<ExitStatus, Failure> {
    match &args.command {
        Some(BackupCommand::Verify(args)) => verify(args),
        None => take(&args.take),
    }
}

fn verify(args: &VerifyArgs) -> Result<ExitStatus, Failure> {
    let waiting = Waiting::new(CHECKING);
    let key_file = args.key_file.as_deref();
    let (checked, bytes) = if args.file.as_os_str() == STANDARD_STREAM {
        if io::stdin().is_terminal() {
            return Err(Failure::Usage(anyhow!("standard input is a terminal: add < FILE")));
        }
        Stream::new(io::stdin(), io::sink()).check("standard input", key_file)?
    } else {
        let checked = backup::check(&args.file, key_file);
        (checked.map_err(|error| Failure::Usage(error.into()))?, file_size(&args.file)?)
    };
    drop(waiting);
    let what = match checked.unchecked_tasks {
        0 => "the backup is whole",
        _ => "the backup is whole, as far as it can be checked without the data key",
    };
    let response = checked_json(&args.file, bytes, &checked);
    Printer::new(args.output).print(&response, |response| text(what, response, &checked))?;
    print_notes(&checked);
    Ok(ExitStatus::Done)
}

/// What a checked backup has, and what it lacks.
fn checked_json(file: &Path, bytes: u64, checked: &Checked) -> Value {
    let mut response = described(file, bytes, &checked.manifest);
    response["lost"] = json!(FileList::new(&checked.lost, usize::MAX));
    response["unchecked_tasks"] = json!(checked.unchecked_tasks);
    response
}

fn print_notes(checked: &Checked) {
    print_note(DATA_KEY_NOTE);
    if checked.unchecked_tasks > 0 {
        print_note(&format!(
            "large inputs were not checked: {} open tasks may have one, which only the data key \
             shows in a backup of this version; name it with --key-file",
            checked.unchecked_tasks
        ));
    }
}

fn take(args: &TakeArgs) -> Result<ExitStatus, Failure> {
    let Some(out) = &args.out else {
        return Err(Failure::Usage(anyhow!("--out names the file to write")));
    };
    let is_streamed = out.as_os_str() == STANDARD_STREAM;
    let (checked, beyond) =
        if is_streamed { to_standard_output(args)? } else { to_file(args, out)? };
    print_notes(&checked);
    if let Some(committed) = beyond {
        print_note(&format!(
            "the files say that entries up to {} were committed; those after it, up to {}, were \
             taken too, since a majority may have had them: look at the newest tasks after the \
             restore",
            committed.map_or(0, |index| index.0),
            checked.manifest.applied_index
        ));
    }
    Ok(ExitStatus::Done)
}

fn to_file(args: &TakeArgs, out: &Path) -> Result<(Checked, Beyond), Failure> {
    if out
        .try_exists()
        .with_context(|| format!("cannot look for {}", out.display()))
        .map_err(Failure::Usage)?
    {
        let reason = anyhow!("{} exists already: name another file, or remove it", out.display());
        return Err(Failure::Usage(reason));
    }
    let part = beside(out, "part");
    let waiting = Waiting::new("taking the backup");
    let beyond = match &args.from_data_dir {
        Some(directory) => {
            from_stopped(args, directory, &beside(out, "zkpnet-work"), Destination::File(&part))
                .map_err(Failure::Usage)?
        }
        None => {
            download(args, &part, &waiting)?;
            None
        }
    };
    waiting.say(CHECKING.to_owned());
    // The whole file is read back from disk and checked before it gets its final name.
    let checked = backup::check(&part, args.key_file.as_deref());
    let checked = checked.map_err(|error| Failure::Usage(not_whole(error, &part)))?;
    drop(waiting);
    publish(&part, out).map_err(Failure::Usage)?;
    let response = checked_json(out, file_size(out)?, &checked);
    Printer::new(args.output).print(&response, |response| text(TAKEN, response, &checked))?;
    Ok((checked, beyond))
}

fn to_standard_output(args: &TakeArgs) -> Result<(Checked, Beyond), Failure> {
    if io::stdout().is_terminal() {
        return Err(Failure::Usage(anyhow!(
            "standard output is a terminal: add > FILE, and run ssh, docker or kubectl without -t"
        )));
    }
    if let Err(error) = close_standard_output() {
        print_note(&format!("other users may read the file of this backup: {error}"));
    }
    let waiting = Waiting::new("taking the backup");
    let ((checked, bytes), beyond) = match &args.from_data_dir {
        Some(directory) => stream_from_stopped(args, directory)?,
        None => {
            let (body, client) = request(args)?;
            let mut stream = Stream::new(body, io::stdout());
            let checked = stream.check(STREAMED, args.key_file.as_deref());
            if let Some(error) = &stream.read_error {
                return Err(Failure::Call(client.lost(error)));
            }
            (checked?, None)
        }
    };
    drop(waiting);
    let response = checked_json(Path::new(STANDARD_STREAM), bytes, &checked);
    tell(&match args.output {
        Format::Json => format!("{response:#}"),
        Format::Text => text(TAKEN, &response, &checked),
    });
    Ok((checked, beyond))
}

fn stream_from_stopped(
    args: &TakeArgs,
    directory: &Path,
) -> Result<((Checked, u64), Beyond), Failure> {
    let (reader, mut writer) = io::pipe().context("cannot make a pipe").map_err(Failure::Usage)?;
    // The log is replayed in a copy, which other users must not read.
    let private = std::env::temp_dir().join(format!("zkpnet-backup-{}", uuid::Uuid::new_v4()));
    let failed = || format!("cannot create {}; TMPDIR names another place", private.display());
    zkpnet_system::create_private_folder(&private).with_context(failed).map_err(Failure::Usage)?;
    let key_file = args.key_file.clone();
    let checking = std::thread::spawn(move || {
        let mut stream = Stream::new(reader, io::stdout());
        (stream.check(STREAMED, key_file.as_deref()), stream.has_ended)
    });
    let destination = Destination::Stream(&mut writer, Path::new(STREAMED));
    let taken = from_stopped(args, directory, &private.join("raft"), destination);
    drop(writer);
    // `from_stopped` has emptied it, or reports why not.
    let _ = fs::remove_dir(&private);
    match (checking.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)), taken) {
        // The side that fails first closes the pipe, and so fails the other one.
        ((_, true), Err(error)) => Err(Failure::Usage(error)),
        ((checked, _), taken) => Ok((checked?, taken.map_err(Failure::Usage)?)),
    }
}

/// Asks a coordinator for a backup.
fn request(args: &TakeArgs) -> Result<(impl Read, Client), Failure> {
    let accept_loss = if args.accept_loss { "&accept_loss=true" } else { "" };
    let path = format!("/api/v1/cluster/backup?keys={}{accept_loss}", !args.without_keys);
    at_newest_member(&args.access.endpoint(COORDINATOR)?, |client| {
        client.download(&path, args.time_limit)
    })
}

/// Downloads the backup from a coordinator into `part`.
fn download(args: &TakeArgs, part: &Path, waiting: &Waiting) -> Result<(), Failure> {
    let (mut body, client) = request(args)?;
    let failed = || format!("cannot write {}", part.display());
    let mut file = backup::create(part).map_err(|error| Failure::Usage(error.into()))?;
    let mut buffer = vec![0; 1 << 18];
    let mut received = 0;
    loop {
        let read = match body.read(&mut buffer) {
            Ok(0) => break,
            Ok(read) => read,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
            Err(error) => return Err(Failure::Call(client.lost(&error))),
        };
        let bytes = buffer.get(..read).unwrap_or_default();
        file.write_all(bytes).with_context(failed).map_err(Failure::Usage)?;
        received += read as u64;
        waiting.say(format!("taking the backup: {} received", size_text(received)));
    }
    zkpnet_system::sync_output(&file).with_context(failed).map_err(Failure::Usage)
}

/// If a stopped node's files hold entries beyond the newest one that they record as committed, this
/// is that committed one.
type Beyond = Option<Option<LogIndex>>;

/// Takes the backup from a stopped node's files, which are copied to `work` meanwhile.
fn from_stopped(
    args: &TakeArgs,
    directory: &Path,
    work: &Path,
    destination: Destination<'_>,
) -> anyhow::Result<Beyond> {
    let beside_it = || directory.parent().unwrap_or(Path::new("")).join("keys");
    let keys_dir = args.keys_dir.clone().unwrap_or_else(beside_it);
    let keys = if args.without_keys { KeysIncluded::No } else { KeysIncluded::Yes };
    if keys == KeysIncluded::Yes && !keys_dir.is_dir() {
        bail!(
            "there are no keys in {}: name --keys-dir, or leave them out --without-keys",
            keys_dir.display()
        );
    }
    let keys_dir = keys_dir.is_dir().then_some(keys_dir);
    if work.exists() {
        // It is left over from an interrupted backup: no other program uses this name.
        fs::remove_dir_all(work).with_context(|| format!("cannot remove {}", work.display()))?;
    }
    let node = StoppedNode { raft_dir: directory.to_owned(), keys_dir, keys };
    let on_loss = if args.accept_loss { OnLoss::Accept } else { OnLoss::Fail };
    let bucket = bucket_of(args)?;
    let key_file = args.key_file.as_deref();
    let bucket = bucket.as_ref();
    let taken = backup::take_from_stopped(&node, destination, work, key_file, bucket, on_loss);
    let removed = fs::remove_dir_all(work);
    let (manifest, committed) = taken?;
    removed.with_context(|| format!("cannot remove {}", work.display()))?;
    Ok((committed.is_none_or(|index| index.0 < manifest.applied_index)).then_some(committed))
}

/// The bucket of a stopped coordinator.
fn bucket_of(args: &TakeArgs) -> anyhow::Result<Option<Bucket>> {
    let Some(file) = args.access.config.clone() else { return Ok(None) };
    let loaded = load(&LoadArgs { config: Some(file) }.request(Role::Coordinator, &[]));
    let config = loaded.map_err(|errors| anyhow!("{errors}"))?.config;
    Bucket::open(&config.bucket).map_err(anyhow::Error::msg)
}

pub(super) fn restore(args: &RestoreArgs) -> Result<ExitStatus, Failure> {
    let overrides = [
        ("coordinator.id", "--id", args.id.as_deref()),
        ("storage.data_dir", "--data-dir", args.data_dir.as_deref()),
    ];
    let loaded = load(&args.load.request(Role::Coordinator, &overrides));
    let config = loaded.map_err(|errors| Failure::Usage(anyhow!("{errors}")))?.config;
    let raft = &config.raft;
    let storage = &config.storage;
    let request = RestoreRequest {
        raft_dir: raft.data_dir.clone(),
        keys_dir: storage.keys_dir.clone(),
        key_file: storage.key_file.clone().unwrap_or_else(|| storage.data_dir.join("data.key")),
        founder: Founder {
            node: NodeId(1),
            name: raft.node_id.as_str().to_owned(),
            address: raft.advertise_address.to_string(),
        },
    };
    let on_other_key = on_other_key(args, storage.key_file.as_deref()).map_err(Failure::Usage)?;
    protect_process().context("cannot turn off core dumps").map_err(Failure::Usage)?;
    let waiting = Waiting::new("restoring the backup");
    let restored = backup::restore(&args.file, &request, on_other_key)
        .map_err(|error| Failure::Usage(error.into()))?;
    drop(waiting);
    let mut response = restored_json(&args.file, &request, &restored)?;
    let losses = &restored.losses;
    let lost = FileList::new(&losses.blobs, usize::MAX);
    response["lost"] = json!(lost);
    response["unreadable"] = json!({"open_tasks": losses.open_tasks, "webhooks": losses.webhooks});
    Printer::new(args.output).print(&response, |response| restored_text(response, &lost))?;
    print_note(&format!(
        "start this coordinator alone first; the others get empty folders, their own \
         raft.advertise_address, and raft.join: [{}] instead of raft.peers and raft.bootstrap. No \
         process of the old cluster may go on: stop them all",
        request.founder.address
    ));
    print_unreadable(losses);
    for key in &restored.missing {
        print_note(&format!(
            "the key {} of {} is not in the backup: copy it to {} on this coordinator, or no task \
             of that circuit is proved",
            key.digest,
            key.circuit,
            request.keys_dir.display()
        ));
    }
    Ok(ExitStatus::Done)
}

fn on_other_key(args: &RestoreArgs, configured: Option<&Path>) -> anyhow::Result<OnOtherKey> {
    if !args.without_data_key {
        return Ok(OnOtherKey::Fail);
    }
    // The name may be mistyped, and the inputs would then be lost for nothing.
    if let Some(file) = configured.filter(|file| !file.exists()).map(Path::display) {
        bail!(
            "there is no data key at {file} (storage.key_file): correct the name, or make the new \
             cluster's key with `zkpnet tls data-key --out {file}`"
        );
    }
    Ok(OnOtherKey::LoseEncrypted)
}

fn print_unreadable(Losses { open_tasks, webhooks, .. }: &Losses) {
    if *open_tasks > 0 {
        print_note(&format!(
            "open tasks whose inputs are lost with the data key: {open_tasks}; they will fail with \
             input_unreadable, and must be submitted again"
        ));
    }
    if *webhooks > 0 {
        print_note(&format!(
            "webhooks whose secrets are lost with the data key: {webhooks}; they deliver nothing \
             until they are removed and added again"
        ));
    }
}

fn file_size(file: &Path) -> Result<u64, Failure> {
    let found = fs::metadata(file).with_context(|| format!("cannot examine {}", file.display()));
    Ok(found.map_err(Failure::Usage)?.len())
}

fn described(file: &Path, bytes: u64, manifest: &Manifest) -> Value {
    let keys: Vec<Value> = manifest
        .keys
        .iter()
        .map(|key| json!({"circuit": key.circuit, "digest": key.digest, "included": key.included}))
        .collect();
    json!({
        "file": file.display().to_string(),
        "bytes": bytes,
        "format": manifest.format,
        "zkpnet": manifest.zkpnet,
        "cluster": manifest.cluster,
        "applied_index": manifest.applied_index,
        "applied_term": manifest.applied_term,
        "state_hash": manifest.state_hash,
        "data_key_print": manifest.data_key_print,
        "records": manifest.records,
        "bodies": manifest.bodies,
        "keys": keys,
    })
}

const FIELDS: [&str; 8] = [
    "file",
    "bytes",
    "zkpnet",
    "cluster",
    "applied_index",
    "state_hash",
    "data_key_print",
    "records",
];

fn text(what: &str, response: &Value, checked: &Checked) -> String {
    let mut rows: Vec<Vec<String>> = FIELDS.iter().map(|name| row(response, name)).collect();
    // A user's circuit has several files.
    let mut files = BTreeMap::new();
    for key in &checked.manifest.keys {
        *files.entry(key.circuit.as_str()).or_insert(true) &= key.included;
    }
    for (circuit, has_all) in files {
        let found = if has_all { "included" } else { "NOT included" };
        rows.push(vec![format!("files of {}", printable(circuit)), found.to_owned()]);
    }
    let lost = section(
        "accepted as lost, and NOT in the backup",
        &FileList::new(&checked.lost, usize::MAX),
    );
    format!("{what}\n\n{}{lost}", table(&["WHAT", "VALUE"], &rows))
}

fn row(response: &Value, name: &str) -> Vec<String> {
    vec![name.replace('_', " "), printable(&member(response, name))]
}

fn restored_json(
    file: &Path,
    request: &RestoreRequest,
    restored: &Restored,
) -> Result<Value, Failure> {
    let mut response = json!({
        "backup": described(file, file_size(file)?, &restored.manifest),
        "cluster": restored.cluster,
        "member": request.founder.name,
        "address": request.founder.address,
        "raft_data_dir": request.raft_dir.display().to_string(),
        "state_hash": restored.manifest.state_hash,
    });
    let count = |(status, count): (&zkpnet_ledger::TaskStatus, &u64)| {
        (status.as_str().to_owned(), json!(count))
    };
    response["tasks"] = Value::Object(restored.tasks.iter().map(count).collect());
    Ok(response)
}

fn restored_text(response: &Value, lost: &FileList) -> String {
    let names = ["cluster", "member", "address", "raft_data_dir", "state_hash"];
    let mut rows: Vec<Vec<String>> = names.iter().map(|name| row(response, name)).collect();
    let tasks = response.get("tasks").and_then(Value::as_object).into_iter().flatten();
    rows.extend(tasks.map(|(status, count)| vec![format!("tasks {status}"), count.to_string()]));
    let table = table(&["WHAT", "VALUE"], &rows);
    let lost = section("missing or damaged; the tasks that need them fail", lost);
    format!(
        "restored as the first member of a new cluster; its state is the backup's\n\n{table}{lost}"
    )
}

/// A file next to `out`, with an additional extension.
fn beside(out: &Path, ending: &str) -> PathBuf {
    let mut name = out.file_name().unwrap_or_default().to_owned();
    name.push(format!(".{ending}"));
    out.with_file_name(name)
}

/// Renames a complete backup. It never replaces a file that was created in the meantime.
fn publish(part: &Path, out: &Path) -> anyhow::Result<()> {
    let failed = || format!("cannot name {} {}", part.display(), out.display());
    zkpnet_system::git::ignore_secret(out).with_context(failed)?;
    match fs::hard_link(part, out) {
        Ok(()) => fs::remove_file(part).with_context(failed)?,
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
            return Err(error).with_context(failed);
        }
        // Not every file system supports hard links.
        Err(_) => zkpnet_system::rename(part, out).with_context(failed)?,
    }
    zkpnet_system::sync_output_name(out).with_context(failed)
}

fn not_whole(error: BackupError, part: &Path) -> anyhow::Error {
    anyhow::Error::from(error).context(format!(
        "the backup is not whole and got no name; what there is of it lies in {}",
        part.display()
    ))
}
