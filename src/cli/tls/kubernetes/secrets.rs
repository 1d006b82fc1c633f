//! Makes the secrets that are missing, and never changes one.

use super::api::Objects;
use super::{COORDINATORS_MAX, coordinators, first_start};
use crate::tls::{CA, CA_KEY};
use anyhow::{Context as _, bail, ensure};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::{Map, Value, json};
use zkpnet_base::tls::{CertRole, DevelopmentCertificates, PemPair, random_secret};

const SECRETS: &str = "secrets";
/// No pod mounts this secret. The others are named after their roles.
const AUTHORITY: &str = "authority";
const OF_COORDINATOR: [&str; 5] =
    [CA, "coordinator.pem", "coordinator-key.pem", "token", "data.key"];

/// Returns the CAs that the coordinators trust. Gateways get a secret only if they have `hosts`.
pub(super) fn complete(objects: &mut impl Objects, hosts: &[String]) -> anyhow::Result<String> {
    let coordinator = CertRole::Coordinator;
    if objects.get(SECRETS, coordinator.name())?.is_none() {
        make_first(objects)?;
    }
    let trusted = trusted_by(objects, coordinator.name())?;
    let worker = (CertRole::Worker, [CA, "worker.pem", "worker-key.pem"]);
    // These are the names that cert-manager writes.
    let gateway = (CertRole::Gateway, ["ca.crt", "tls.crt", "tls.key"]);
    for (role, files) in [worker].into_iter().chain((!hosts.is_empty()).then_some(gateway)) {
        if objects.get(SECRETS, role.name())?.is_some() {
            continue;
        }
        let is_trusted = |certificates: &DevelopmentCertificates| {
            trusted.contains(certificates.authority().certificate.trim())
        };
        let Some(authority) = authority(objects)?.filter(is_trusted) else {
            bail!(
                "the secret {role} is missing, and no secret {AUTHORITY} has the coordinators' CA \
                 with its key: create one of them (docs/kubernetes.md, \"Secrets\")"
            );
        };
        let pair = authority.issue(role, hosts)?;
        create(objects, role.name(), files, [&trusted, &pair.certificate, &pair.key])?;
    }
    Ok(trusted)
}

/// Makes the coordinators' secret, in a namespace that has had no cluster.
fn make_first(objects: &mut impl Objects) -> anyhow::Result<()> {
    let traces = [("configmaps", first_start::NAME), (SECRETS, CertRole::Worker.name())];
    for (kind, name) in traces {
        ensure!(
            objects.get(kind, name)?.is_none(),
            "the secret coordinator is missing, but {kind}/{name} shows that a cluster was here. A \
             new data key would not open its data: restore the secret, or use a new namespace"
        );
    }
    let authority = match authority(objects)? {
        Some(found) => found,
        None => {
            let made = DevelopmentCertificates::new()?;
            let PemPair { certificate, key } = made.authority();
            create(objects, AUTHORITY, [CA, CA_KEY], [certificate, key])?;
            made
        }
    };
    let hosts: Vec<String> = coordinators(COORDINATORS_MAX).map(|(_, host)| host).collect();
    let pair = authority.issue(CertRole::Coordinator, &hosts)?;
    // A rotation adds further lines.
    let line = || random_secret().map(|secret| format!("{}\n", *secret));
    let trusted = &authority.authority().certificate;
    let token = line()?;
    let data_key = line()?;
    let contents: [&str; 5] = [trusted, &pair.certificate, &pair.key, &token, &data_key];
    create(objects, CertRole::Coordinator.name(), OF_COORDINATOR, contents)
}

/// Checks that a coordinators' secret is whole, and returns its CAs.
pub(super) fn trusted_by(objects: &impl Objects, name: &str) -> anyhow::Result<String> {
    let secret =
        objects.get(SECRETS, name)?.with_context(|| format!("the secret {name} is missing"))?;
    OF_COORDINATOR.iter().try_for_each(|file| read(&secret, file).map(drop))?;
    read(&secret, CA)
}

fn authority(objects: &impl Objects) -> anyhow::Result<Option<DevelopmentCertificates>> {
    let Some(secret) = objects.get(SECRETS, AUTHORITY)? else { return Ok(None) };
    let pair = PemPair { certificate: read(&secret, CA)?, key: read(&secret, CA_KEY)?.into() };
    DevelopmentCertificates::of_authority(pair)
        .map(Some)
        .context("the secret authority cannot be used")
}

pub(super) fn read(secret: &Value, file: &str) -> anyhow::Result<String> {
    let bytes = secret["data"][file].as_str().and_then(|text| BASE64_STANDARD.decode(text).ok());
    let bytes =
        bytes.with_context(|| format!("the secret {} lacks {file}", secret["metadata"]["name"]))?;
    Ok(String::from_utf8_lossy_owned(bytes))
}

fn create<const N: usize>(
    objects: &mut impl Objects,
    name: &str,
    files: [&str; N],
    contents: [&str; N],
) -> anyhow::Result<()> {
    let encoded = contents.map(|content| Value::from(BASE64_STANDARD.encode(content)));
    let data: Map<_, _> = files.into_iter().map(str::to_owned).zip(encoded).collect();
    let metadata = json!({"name": name, "labels": {"app": "zkpnet"}});
    objects.put(SECRETS, &json!({"metadata": metadata, "data": data}))
}
