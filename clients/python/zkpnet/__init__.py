"""Client of zkpnet, a service that makes zero-knowledge proofs."""

from .client import AsyncClient, Client
from .errors import (
    ApiError,
    ConnectionFailed,
    InvalidMessage,
    TaskFailed,
    WaitTimedOut,
    ZkpnetError,
)
from .groth16 import verify_proof
from .webhooks import verify_webhook

__all__ = [
    "ApiError",
    "AsyncClient",
    "Client",
    "ConnectionFailed",
    "InvalidMessage",
    "TaskFailed",
    "WaitTimedOut",
    "ZkpnetError",
    "verify_proof",
    "verify_webhook",
]
