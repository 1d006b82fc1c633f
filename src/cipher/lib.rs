//! XChaCha20-Poly1305, behind functions that are not generic.
//!
//! The library's generic code is compiled with its caller's settings. The service is not optimised
//! in a development build, but this crate is.

use chacha20poly1305::aead::{Aead as _, AeadInOut as _, KeyInit as _, Payload};
use chacha20poly1305::{Error, XChaCha20Poly1305};
use zeroize::ZeroizeOnDrop;

pub const KEY_BYTES: usize = 32;
pub const NONCE_BYTES: usize = 24;
pub const TAG_BYTES: usize = 16;

pub type Nonce = [u8; NONCE_BYTES];
pub type Tag = [u8; TAG_BYTES];

/// A key, which is wiped when it is dropped. `aad` is always the associated data.
#[derive(Clone)]
pub struct Cipher(XChaCha20Poly1305);

// The library wipes only with its feature `zeroize`. Without that, this does not compile.
impl ZeroizeOnDrop for Cipher where XChaCha20Poly1305: ZeroizeOnDrop {}

impl Cipher {
    #[must_use]
    pub fn new(key: &[u8; KEY_BYTES]) -> Self {
        Self(XChaCha20Poly1305::new(key.into()))
    }

    /// `msg` is the ciphertext, followed by its tag.
    pub fn decrypt(&self, nonce: &Nonce, aad: &[u8], msg: &[u8]) -> Result<Vec<u8>, Error> {
        self.0.decrypt(nonce.into(), Payload { msg, aad })
    }

    pub fn encrypt_in_place(
        &self,
        nonce: &Nonce,
        aad: &[u8],
        msg: &mut [u8],
    ) -> Result<Tag, Error> {
        self.0.encrypt_inout_detached(nonce.into(), aad, msg.into()).map(Tag::from)
    }

    pub fn decrypt_in_place(
        &self,
        nonce: &Nonce,
        aad: &[u8],
        msg: &mut [u8],
        tag: &Tag,
    ) -> Result<(), Error> {
        self.0.decrypt_inout_detached(nonce.into(), aad, msg.into(), tag.into())
    }
}
