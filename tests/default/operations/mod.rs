//! Tests of an operator's work with real processes: backups that are taken under load, checked,
//! damaged, and restored into clusters of one and of three, and the files of earlier versions.

use zkpnet_test_support as support;

mod archived;
mod bundles;
mod damage;
mod deployment;
mod empty_ledger;
mod followers;
mod hosts;
mod interrupted;
mod key_exchange;
mod limits;
mod lost_files;
mod majority_lost;
mod manual;
mod moved;
mod old_circuits;
mod old_files;
mod older_image;
mod other_cluster;
mod recoveries;
mod restored;
mod rolling;
mod rotation;
mod rules;
mod shares;
mod streamed;
mod upgraded;
mod without_key;
