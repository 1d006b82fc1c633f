//! Authentication: the API keys that clients used, tokens of an identity provider, and the logins
//! of people. `access` applies them to requests.

pub(super) mod browser;
pub(super) mod clients;
pub(super) mod jwt;
