//! What a worker is restricted to. The ledger and the worker decide with the same function.

use super::ids::{CircuitId, IdError, TenantId, TenantName};
use serde::{Deserialize, Serialize};
use std::fmt;

/// A task must fit each list that is not empty.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restriction {
    pub tenants: Vec<TenantName>,
    pub circuits: Vec<CircuitPattern>,
}

/// `[TENANT/]NAME[:TAG]`. Without a tag, it stands for all tags.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CircuitPattern {
    tenant: Option<TenantName>,
    name: CircuitId,
}

impl CircuitPattern {
    /// # Errors
    /// Fails if the text has no tenant's name before a `/`, or no circuit's name after it.
    pub fn new(text: &str) -> Result<Self, IdError> {
        let (tenant, name) = text.split_once('/').unzip();
        let tenant = tenant.map(TenantName::new).transpose()?;
        Ok(Self { tenant, name: CircuitId::new(name.unwrap_or(text))? })
    }

    fn has_name_of(&self, circuit: &CircuitId) -> bool {
        let rest = circuit.name().strip_prefix(self.name.as_str());
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(':'))
    }
}

impl fmt::Display for CircuitPattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.tenant {
            Some(tenant) => write!(f, "{tenant}/{}", self.name),
            None => self.name.fmt(f),
        }
    }
}

impl Restriction {
    /// The most entries of each list.
    pub const NAMES_MAX: usize = 64;

    /// `None` if both lists are empty.
    ///
    /// # Errors
    /// Fails if a name is malformed.
    pub fn parse<'a>(
        tenants: impl IntoIterator<Item = &'a str>,
        circuits: impl IntoIterator<Item = &'a str>,
    ) -> Result<Option<Self>, IdError> {
        let restriction = Self {
            tenants: tenants.into_iter().map(TenantName::new).collect::<Result<_, _>>()?,
            circuits: circuits.into_iter().map(CircuitPattern::new).collect::<Result<_, _>>()?,
        };
        Ok((!restriction.is_empty()).then_some(restriction))
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.tenants.is_empty() && self.circuits.is_empty()
    }

    /// The tenants that it names, in either list.
    pub fn named_tenants(&self) -> impl Iterator<Item = &TenantName> {
        self.tenants.iter().chain(self.circuits.iter().filter_map(|name| name.tenant.as_ref()))
    }

    /// Whether it names the tenant, and allows its tasks of the circuit.
    #[must_use]
    pub fn allows_by_name(&self, tenant: &TenantName, circuit: &CircuitId) -> bool {
        let is_listed = self.tenants.contains(tenant);
        let fits = |pattern: &CircuitPattern| {
            pattern.has_name_of(circuit)
                && pattern.tenant.as_ref().map_or(is_listed, |own| own == tenant)
        };
        (is_listed || self.tenants.is_empty())
            && (self.circuits.iter().any(fits) || is_listed && self.circuits.is_empty())
    }

    /// Whether it allows the circuit's tasks from any tenant. That holds only for
    /// built-in circuits and those of the operators. Otherwise any tenant could reach the worker,
    /// by choosing the name.
    #[must_use]
    pub fn allows_for_all(&self, circuit: &CircuitId) -> bool {
        circuit.tenant() == TenantId::DEFAULT
            && self.for_all().any(|pattern| pattern.has_name_of(circuit))
    }

    /// Whether it allows the tenant's tasks of the circuit.
    #[must_use]
    pub fn allows(&self, tenant: &TenantName, circuit: &CircuitId) -> bool {
        self.allows_by_name(tenant, circuit) || self.allows_for_all(circuit)
    }

    /// The ids of the circuits of [`Self::allows_for_all`] begin with one of these.
    pub(super) fn names_for_all(&self) -> impl Iterator<Item = &CircuitId> {
        self.for_all().map(|pattern| &pattern.name)
    }

    fn for_all(&self) -> impl Iterator<Item = &CircuitPattern> {
        self.circuits.iter().filter(|pattern| pattern.tenant.is_none() && self.tenants.is_empty())
    }
}
