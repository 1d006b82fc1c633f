//! Proofs in the response of a request, and the routes of other provers.
