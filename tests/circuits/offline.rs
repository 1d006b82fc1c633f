//! The commands that prove without a service.
