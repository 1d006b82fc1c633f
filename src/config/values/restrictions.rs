//! The names in `worker.tenants` and `worker.circuits`.

use super::{Reason, Value, expected};

/// A tenant's name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NamedTenant(String);

/// `[TENANT/]NAME[:TAG]`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NamedCircuit(String);

impl NamedTenant {
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl NamedCircuit {
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Whether it names a tenant that a list of tenants leaves out.
    pub(crate) fn is_outside(&self, tenants: &[NamedTenant]) -> bool {
        let is_missing = |(own, _)| tenants.iter().all(|tenant| tenant.0 != own);
        !tenants.is_empty() && self.0.split_once('/').is_some_and(is_missing)
    }
}

fn is_tenant(text: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    (1..=40).contains(&text.len()) && text.bytes().all(is_allowed)
}

impl Value for NamedTenant {
    const EXPECTED: &'static str = "a tenant's name of 1 to 40 lower-case letters, digits or `-`";

    fn from_text(text: &str) -> Result<Self, Reason> {
        is_tenant(text).then(|| Self(text.to_owned())).ok_or_else(|| expected::<Self>(text))
    }

    fn render(&self) -> Option<String> {
        Some(self.0.clone())
    }
}

impl Value for NamedCircuit {
    const EXPECTED: &'static str = "a circuit such as pay, pay:v2 or shop/pay";

    fn from_text(text: &str) -> Result<Self, Reason> {
        let (tenant, name) = text.split_once('/').unzip();
        let name = name.unwrap_or(text);
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
        let is_part = |part: &str| !part.is_empty() && part.bytes().all(is_allowed);
        let is_valid =
            tenant.is_none_or(is_tenant) && name.len() <= 64 && name.splitn(2, ':').all(is_part);
        is_valid.then(|| Self(text.to_owned())).ok_or_else(|| expected::<Self>(text))
    }

    fn render(&self) -> Option<String> {
        Some(self.0.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_circuit_has_at_most_one_tenant_and_one_tag() {
        let is_valid = |text| NamedCircuit::from_text(text).is_ok();
        assert_eq!(["Age_1", "pay:v2", "shop/pay", "shop/pay:v2"].map(is_valid), [true; 4]);
        assert_eq!(["shop/", "Shop/pay", "a/b/c", "pay:", "a:b:c", "*"].map(is_valid), [false; 6]);
        let shop = [NamedTenant::from_text("shop").unwrap()];
        let is_outside = |text| NamedCircuit::from_text(text).unwrap().is_outside(&shop);
        assert_eq!(["pay", "shop/pay", "bank/pay"].map(is_outside), [false, false, true]);
    }
}
