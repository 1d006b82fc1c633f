//! Reads the parameters of a query string one by one. Unknown ones are refused, and errors never
//! repeat a value.

use crate::problem::Problem;
use actix_web::{HttpRequest, web};
use std::collections::BTreeMap;
use zkpnet_api::fields::unknown;
use zkpnet_api::json::shown_key;

/// The parameters that have not been read yet.
pub(crate) struct Query {
    left: BTreeMap<String, String>,
}

impl Query {
    /// Returns the parameters of a request. Fails if one of them is not in `known`. There, `meta.*`
    /// stands for all names that begin with `meta.`.
    pub(crate) fn of(request: &HttpRequest, known: &[&str]) -> Result<Self, Problem> {
        Self::parse(request.query_string(), known)
    }

    pub(crate) fn parse(text: &str, known: &[&str]) -> Result<Self, Problem> {
        let pairs = web::Query::<Vec<(String, String)>>::from_query(text)
            .map_err(|_| Problem::field("query", "cannot be read"))?
            .into_inner();
        let mut left = BTreeMap::new();
        let is_known = |name: &str| {
            let is_wanted = |known: &&str| match known.strip_suffix('*') {
                Some(beginning) => name.starts_with(beginning),
                None => name == *known,
            };
            known.iter().any(is_wanted)
        };
        for (name, value) in pairs {
            if !is_known(&name) {
                return Err(unknown("parameter", "query", &name, known.iter().copied()).into());
            }
            if left.contains_key(&name) {
                // What follows `meta.` can be anything.
                let own = name.split_once('.').map_or(name.as_str(), |(_, own)| own);
                let is_short = shown_key(own).is_some();
                return Err(match is_short {
                    true => Problem::field(name, "occurs twice"),
                    false => Problem::field("query", "has a parameter twice"),
                });
            }
            left.insert(name, value);
        }
        Ok(Self { left })
    }

    pub(crate) fn take(&mut self, name: &str) -> Option<String> {
        self.left.remove(name)
    }

    /// Takes the parameters whose names begin with this text, and returns the rest of each name.
    pub(crate) fn take_all(&mut self, beginning: &str) -> Vec<(String, String)> {
        let names = self.left.keys().filter(|name| name.starts_with(beginning));
        let names: Vec<String> = names.cloned().collect();
        let take = |name: String| {
            let value = self.left.remove(&name)?;
            Some((name.strip_prefix(beginning)?.to_owned(), value))
        };
        names.into_iter().filter_map(take).collect()
    }

    pub(crate) fn take_flag(&mut self, name: &str) -> Result<Option<bool>, Problem> {
        self.take_as(name, |text| text.parse().map_err(|_| "must be true or false"))
    }

    /// Takes a parameter and parses it. An error names the parameter.
    pub(crate) fn take_as<T, E: ToString>(
        &mut self,
        name: &str,
        read: impl FnOnce(&str) -> Result<T, E>,
    ) -> Result<Option<T>, Problem> {
        let Some(text) = self.take(name) else { return Ok(None) };
        read(&text).map(Some).map_err(|reason| Problem::field(name, reason.to_string()))
    }
}
