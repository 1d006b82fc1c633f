//! The public Rust interface of the service. Each item is named here, because the crates behind it
//! export more for each other than users may rely on.

mod circom_prover;
mod old_actors;

#[doc(hidden)]
pub mod allocator {
    pub use zkpnet_allocator::release_unneeded;

    pub type WipingAllocator = zkpnet_allocator::Wiping<mimalloc::MiMalloc>;
    #[expect(non_upper_case_globals, reason = "programs name it like a unit struct")]
    pub const WipingAllocator: WipingAllocator = zkpnet_allocator::Wiping(mimalloc::MiMalloc);
}

pub mod actors {
    #[doc(hidden)]
    #[allow(deprecated)]
    pub use super::old_actors::{ask, clock, cpu_pool, events, guardian};

    pub mod archivist {
        pub use zkpnet_actors::archivist::{
            ArchiveHealth, ArchiveParts, Archivist, ArchivistHandle, ReadingError,
        };
    }

    pub mod circuits {
        pub use zkpnet_actors::circuits::{
            CircuitError, CircuitFile, CircuitService, NewCircuit, UserCircuitView, big_endian,
            circuit_of, delete_unused_files, is_visible, registration,
        };
    }

    pub mod cluster_service {
        pub use zkpnet_actors::cluster_service::{
            ChangeCluster, ClusterError, ClusterService, ClusterView, MemberView, StateComparison,
        };
    }

    pub mod disk_room {
        pub use zkpnet_actors::disk_room::{DiskRoom, LOOK_EVERY, Probe, Shortage};
        pub use zkpnet_actors::handover::hand_over_when_low;
    }

    pub mod input_files {
        pub use zkpnet_actors::input_files::{InputFiles, LOOK_EVERY, UNKNOWN_KEPT};
    }

    pub mod key_keeper {
        pub use zkpnet_actors::key_keeper::{
            KeyKeeper, KeyKeeperHandle, KeyMaker, KeygenExecutor, ReplaceKey, ReplaceKeyError,
        };
    }

    pub mod key_spread {
        pub use zkpnet_actors::key_spread::{KeySpread, SpreadError};
    }

    pub mod prover_pool {
        pub use zkpnet_actors::prover_pool::{
            FetchError, Groth16Prover, KeySource, Limits, Made, NoProof, ProofMaker, Prove, Proven,
            ProverPool, ProverPoolHandle, Resources, SelfTestProof,
        };
    }

    pub mod raft_node {
        #[allow(deprecated)]
        pub use zkpnet_actors::raft_node::QueryError;
        pub use zkpnet_actors::raft_node::{
            Answer, AsOf, BodyError, Committed, Completeness, Consistency, Decided, Leadership,
            LeadershipChanged, RaftNode, RaftNodeHandle, Subscriber, TakeDecision, leading_term,
        };
    }

    pub mod resealer {
        pub use zkpnet_actors::resealer::run;
    }

    pub mod runtime {
        pub use zkpnet_actors::runtime::{
            Address, Ask, AskError, CpuPool, GivenUp, JobError, Loops, ReplyTo, Supervised,
            Supervisor, Supervisor as Guardian, SupervisorHandle,
            SupervisorHandle as GuardianHandle, Thread,
        };
    }

    pub mod scheduler {
        pub use zkpnet_actors::scheduler::{Scheduler, SchedulerHandle};
    }

    pub mod session {
        pub use zkpnet_actors::session::{
            CallError, Coordinator, Session, SessionHandle, SessionStatus, Spool, SpoolError,
            UnreportedProof, WorkerProfile,
        };
    }

    pub mod tasks {
        pub use zkpnet_actors::tasks::{
            Accepted, AcceptedBatch, Activity, ArchiveView, AwaitTask, BatchError, Cancel,
            Cancelled, CapacityView, Changes, CircuitView, GetResults, GetTask, HealthView,
            ListPlace, ListTasks, MerkleRoot, News, RaftView, Retry, Statement, Submit,
            SubmitBatch, TaskChange, TaskError, TaskList, TaskOptions, TaskView, Tasks,
            TasksHandle, TasksParts, VerifyProof, WorkerView, WorkersView,
        };

        #[doc(hidden)]
        #[allow(deprecated)]
        pub use crate::public::old_actors::messages;
    }

    pub mod verifier {
        pub use zkpnet_actors::verifier::{
            CheckError, CheckProof, Verdict, Verifier, VerifierHandle, VerifyRefused,
        };
    }

    pub mod webhooks {
        pub use zkpnet_actors::webhooks::{
            EndedTask, NewSecret, Webhooks, WebhooksHandle, WriteBody,
        };
    }

    pub mod worker_registry {
        pub use zkpnet_actors::worker_registry::{
            Assignment, Dispatch, Drain, GetFleet, Heartbeat, LeaseName, LeaseTimes, News, Order,
            OrderSink, Register, Registered, Report, WorkerError, WorkerLink, WorkerRegistry,
            WorkerRegistryHandle, WorkerStanding,
        };
    }
}

pub mod archive {
    pub use zkpnet_archive::{
        ArchiveCounts, ArchiveError, ArchiveItem, ArchivePlace, ArchiveSettings, ArchiveSslMode,
        ArchiveStore, ArchivedTask, Claim, CoordinatorRow, ItemContent, RetentionRule,
        RetentionRules,
    };
}

pub mod backup {
    pub use zkpnet_backup::{
        BackupError, BackupPieces, BackupRefusal, BackupService, FORMAT, KeyEntry, KeysIncluded,
        Manifest, RestoreRequest, Restored, StoppedNode, check, create, restore, take_from_stopped,
    };
}

pub mod cli {
    pub use zkpnet_cli::{
        API_KEY_VARIABLE, CA_VARIABLE, Cli, ClientCommand, Command, CoordinatorArgs, DemoArgs,
        DemoLoaded, DevArgs, Format, GatewayArgs, MovedArgs, Printer, SERVER_VARIABLE,
        TemporaryFolder, WorkerArgs, duration, fail, parse, print_note, printable, refuse, run,
    };
    pub use zkpnet_offline::run_as_link;
}

pub mod client {
    pub use zkpnet_base::client::{Addresses, ExchangeError, HttpClient, HttpOptions, Trust};
}

pub mod codec {
    pub use zkpnet_base::codec::{
        CodecError, DECODE_BYTES_MAX, FORMAT_VERSION, HEADER_BYTES, decode, encode, encoded_length,
        frame_bytes, open_frame,
    };
}

pub mod config {
    pub use zkpnet_config::{
        Address, AuthConfig, BucketConfig, BucketUrl, ByteSize, CircuitName, CircuitPrograms,
        Config, ConfigError, ConfigErrors, CoordinatorConfig, DatabaseConfig, FlagOverride,
        GatewayConfig, GrpcConfig, Host, HttpConfig, HttpUrl, Id, KeyRequirement, LoadRequest,
        Loaded, LogConfig, LogFormat, LogLevel, Network, Notice, Origin, Peer, ProverConfig,
        REDACTED, RaftConfig, Role, Secret, SecretHeaders, ShutdownConfig, SslMode, StorageConfig,
        SubjectGrant, TasksConfig, UnknownRole, VectorInstructions, VerifierConfig, WebOrigin,
        WorkerConfig, check_files, commented_defaults, is_mistake, load, reference_markdown,
        render_effective,
    };
}

pub mod gateway {
    pub use zkpnet_gateway::{GatewayError, GatewayOptions, start};
}

pub mod http {
    pub use zkpnet_http::{
        Access, AdminGate, AppState, HttpError, HttpOptions, IdentityProvider, PAGES, Permission,
        Phase, ProblemBody, ProblemCode, ProviderKeysError, RULES, Readiness, RunningServer,
        TokenRules, message_writer, openapi_json, start,
    };
}

pub mod proof {
    pub use self::circuits::catalog;
    pub use zkpnet_builtin::{DigestError, NotCanonical};
    pub use zkpnet_proof::{
        AnyVerifyingKey, Bytes32, CheckedProof, CircuitInput, CircuitKind, CircuitSpec, Digest32,
        HexError, InputError, KeyError, KeyManifest, KeyOrigin, MemoryBound, MerkleError,
        MerkleTree, MerkleWitness, PhaseTimes, ProofBytes, ProofFormatError, ProveError,
        ProvingKey, Stop, TimedProof, UserInput, VerifyError, VerifyingKey, VerifyingKeyError,
        verify_independently, wipe_stack,
    };
    pub use zkpnet_store::{
        BUNDLE_BYTES_MAX, FileError, KeyStore, Store as FileStore, check_bundle,
    };

    #[doc(hidden)]
    #[deprecated(
        note = "use `zkpnet_prover::Circuit` for circom, or `groth16::bls12_381::Prover` for bellman"
    )]
    pub type Prover = zkpnet_groth16::bls12_381::Prover;

    pub mod circom {
        pub use crate::public::circom_prover::{CircomProof, CircomProver};
        pub use zkpnet_proof::circom::{
            CircomError, CircuitPaths, Description, FileRefused, WitnessError, WitnessMaker,
            make_key, memory_of_circuit, memory_of_key, read_constraints, verifier_of_key,
            verify_ceremony,
        };
    }

    pub mod circuits {
        pub use zkpnet_builtin::MerkleWitness;
        pub use zkpnet_proof::circuits::{AnyCircuit, CircuitInput, InputError, UserInput};

        pub mod built_in {
            pub use zkpnet_builtin::built_in::{BuiltIn, BuiltInError, CircuitFiles};
        }

        pub mod catalog {
            pub use zkpnet_builtin::catalog::{
                CircuitKind, CircuitSpec, all, find, smallest_depth_for,
            };
        }

        pub mod constraints {
            pub use zkpnet_builtin::constraints::{Recorded, Shape};
        }

        pub mod membership {
            pub use zkpnet_builtin::membership::{DEPTH, Membership, commitment};
        }

        pub mod merkle_poseidon {
            pub use zkpnet_builtin::merkle_poseidon::MerklePoseidon;
        }

        pub mod range {
            pub use zkpnet_builtin::range::Range;
        }
    }

    pub mod files {
        pub use zkpnet_store::{
            DOWNLOAD_BYTES_MAX, FILE_BYTES_MAX, FileError, FileHead, PIECE_BYTES_MAX, Progress,
            Store as FileStore, UNUSED_KEPT, sha256,
        };
    }

    pub mod groth16;

    pub mod keys {
        pub use zkpnet_proof::keys::{
            AnyVerifyingKey, CheckedProof, KeyError, KeyManifest, KeyOrigin, ProveError,
            ProvingKey, TimedProof, VerifyError, VerifyingKey, verify_independently,
        };
        pub use zkpnet_store::{BUNDLE_BYTES_MAX, KeyStore, check_bundle};
    }

    pub mod merkle {
        pub use zkpnet_builtin::merkle::{
            LEAVES_MAX, MerkleError, MerkleTree, PATH_LEN_MAX, TAG_INNER, TAG_LEAF, inner_node,
            leaf_node, root_of, verify_path,
        };
    }

    pub mod poseidon {
        pub use zkpnet_poseidon::{
            Constants, FULL_ROUNDS, PARTIAL_ROUNDS, ProofField, WIDTH, hash_pair, permute,
        };

        pub mod gadget {
            pub use zkpnet_poseidon::gadget::{CONSTRAINTS, Num, hash_pair};
        }
    }

    pub mod wiped {
        pub use zkpnet_groth16::wiped::{Wiped, wipe_stack};
    }
}

pub mod raft {
    pub use zkpnet_raft::{
        AddressError, AdminError, Applied, AppliedEvents, AppliedNotice, Batch, BindError,
        ClusterId, Committed, Deliver, EventStream, FleetFacts, Founder, Identity, ImageError,
        ImageSummary, InProcessNetwork, InitialMembers, InspectedMember, InspectedSnapshot,
        Inspection, JoinError, JoinReply, JoinRequest, Joined, KeyReply, KeyRequest,
        KeyRequestHandler, LeaderInfo, LedgerImage, Member, MemberRole, MemberSettings,
        MemberStatus, NodeAbout, NodeAssignment, NodeId, Outdated, PausedWorker, PeerEndpoint,
        PeerFacts, PeerReply, PeerReport, PeerRequest, PeerTransport, Probe, ProcessId, Progress,
        ProposeError, RaftConfig, RaftService, RaftStatus, ReadError, Refusal, Refused,
        RestorePlan, Role, SalvageError, Salvaged, StartError, StoreError, StoreId, StoreIdentity,
        TcpOptions, TcpTransport, TransportError, TypeConfig, UnjoinedError, UnknownReason,
        become_voter, create_or_await_cluster, inspect, join, read_image, salvage, wall_clock,
        warn_of_differences,
    };
    #[allow(deprecated)]
    pub use zkpnet_raft::{
        AdmitReply, AdmitRequest, Aim, EnlistError, Enrolment, Refounding, Standing,
    };
}

pub mod rpc {
    pub use zkpnet_rpc::{
        ClientError, ClientOptions, OtlpOptions, RemoteCoordinator, RunningRpc, ServeOptions,
        Topology, export_spans, serve,
    };
}

pub mod sealing {
    pub use zkpnet_sealing::{
        DataKey, DataKeyError, InputFile, OpenError, OpenInputError, SealError,
    };
}

pub mod strangers {
    pub use zkpnet_base::preauth::{Evicted, Slot as Place, UnauthenticatedSlots};
}

pub mod telemetry {
    pub use zkpnet_base::telemetry::{
        CONTENT_TYPE, DiskSpace, Kind, Memory, Metric, On, Page, Source, disk_space, install,
        memory, reference_markdown, write_process,
    };

    pub mod table {
        pub use zkpnet_base::telemetry::table::{
            ARCHIVE_BATCH_DURATION, ARCHIVE_BATCHES, ARCHIVE_ERRORS, ARCHIVE_LAG, ARCHIVE_UP,
            ARCHIVE_UPKEEP_ERRORS, BACKUP_TAKEN, BUCKET_LACKING, BUCKET_READ_BYTES, BUCKET_UP,
            BUILD_INFO, Buckets, CAPACITY_LEASES, CAPACITY_LEASES_USED, CERTIFICATE_LEFT,
            CIRCUIT_WORKERS, CLOCK_OFFSET, FILES, FILES_DAMAGED, FILES_REPAIRED,
            GATEWAY_COORDINATOR_REACHABLE, GATEWAY_HAS_LEADER, GATEWAY_REPETITIONS,
            HTTP_CONNECTIONS_CLOSED, HTTP_DURATION, HTTP_IN_FLIGHT, HTTP_REQUESTS, Kind,
            LEDGER_REJECTIONS, LOG_LINES_DROPPED, Metric, OPEN_INPUT_BYTES, OPEN_INPUT_LIMIT, On,
            PROCESS_CPU, PROCESS_MAX_FDS, PROCESS_OPEN_FDS, PROCESS_RESIDENT_MEMORY,
            PROCESS_START_TIME, PROCESS_THREADS, PROCESS_VIRTUAL_MEMORY, PROVER_DURATION,
            PROVER_KEY_BYTES, PROVER_KEYS, PROVER_PHASE_DURATION, PROVER_PROOFS, PROVER_RUNNING,
            QUEUE_DELAYED, QUEUE_HEAD_AGE, QUEUE_LIMIT, QUEUE_TASKS, QUEUED_INPUT_BYTES,
            RAFT_APPLIED_INDEX, RAFT_APPLY_DURATION, RAFT_COMMANDS, RAFT_COMMIT_DURATION,
            RAFT_COMMIT_INDEX, RAFT_FSYNC_DURATION, RAFT_HAS_LEADER, RAFT_IS_LEADER,
            RAFT_LAST_LOG_INDEX, RAFT_LEADER_CHANGES, RAFT_LEADER_LAST_CONTACT, RAFT_MEMBER_HANGS,
            RAFT_MEMBERS, RAFT_PEER_LAST_CONTACT, RAFT_PEER_UP, RAFT_SNAPSHOT_BYTES,
            RAFT_SNAPSHOT_DURATION, RAFT_SNAPSHOT_INDEX, RAFT_STORE_BYTES, RAFT_TERM,
            REGISTRY_REPORTS, SCHEDULER_ENABLED, SCHEDULER_ENDED, SCHEDULER_ROUND_DURATION,
            SCHEDULER_TASKS_ASSIGNED, SECTIONS, STORAGE_FREE, STORAGE_REFUSALS, STORAGE_SIZE,
            Section, TASK_DURATION, TASK_QUEUE_TIME, TASKS, TASKS_TOTAL, TRACE_SPANS, UP,
            VERIFIER_CHECKS, VERIFIER_DURATION, WEBHOOK_ATTEMPTS, WEBHOOK_PENDING, WORKER_CAPACITY,
            WORKER_LEASES, WORKER_REGISTERED, WORKER_SLOTS, WORKER_UNACKNOWLEDGED, WORKERS, all,
            reference_markdown,
        };
    }

    pub mod trace {
        pub use zkpnet_base::telemetry::trace::{
            Attribute, ExportQueue, FinishedSpan, Span, SpanKind, TraceContext, TraceId, export_to,
            forget_task, is_exporting, of_task, remember_task,
        };
    }
}

pub mod tls {
    pub use zkpnet_base::tls::{
        CertRole, ClusterToken, DevelopmentCertificates, IssueError, PemPair, RoleError, TlsError,
        TlsFiles, TlsMaterial, TokenError, random_secret, read_authorities, role_of, write_private,
    };
}
