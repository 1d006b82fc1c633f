//! The file of a large input. It is encrypted with a key that is used once. That key is part of
//! what is encrypted with the data key, so the file need not change when the data key does.
//!
//! A file begins with the mark of its format and its task's id. In format 1, the input follows as
//! one sealed message. In format 2 it follows in chunks, so that it can be written while it
//! arrives. Each chunk has its own tag, and the file's head as associated data. Its nonce has its
//! number and says whether it is the last, so a file that is cut or reordered does not open.
//! Format 2 has no padding: it holds witnesses, whose length is the same for a whole circuit.

use super::{DataKey, OpenError, SealError};
use getrandom::SysRng;
use rand_core::{Rng as _, UnwrapErr};
use std::io::{self, Read, Write};
use zeroize::Zeroizing;
use zkpnet_cipher::{Cipher, KEY_BYTES, NONCE_BYTES, Nonce, TAG_BYTES};
use zkpnet_ledger::{Digest, TaskId};

/// A large input of a task, in a file of its own.
pub struct InputFile {
    digest: Digest,
    key: FileKey,
}

type FileKey = Zeroizing<[u8; KEY_BYTES]>;

/// The mark of format 1.
const FILE_MARK: [u8; 16] = *b"zkpnet input 1\r\n";
/// The mark of format 2.
const CHUNKED_MARK: [u8; 16] = *b"zkpnet input 2\r\n";
/// The input's bytes in each chunk but the last.
const CHUNK_BYTES: usize = 128 << 10;
/// The beginning of a reference to such a file. Neither JSON nor a witness begins like this.
const REFERENCE_MARK: &[u8] = b"input in file ";
/// In format 1, inputs are padded to a multiple of this many bytes.
const FILE_CAPACITY: usize = 64 << 10;

impl InputFile {
    /// The length of a file's beginning, which is not encrypted.
    pub const HEAD_BYTES: usize = FILE_MARK.len() + 16;
    /// A reference to a file has at most this many bytes when it is sealed.
    pub const SEALED_REFERENCE_BYTES_MAX: u32 = 2_048;

    #[must_use]
    pub const fn new(digest: Digest, key: FileKey) -> Self {
        Self { digest, key }
    }

    /// Encrypts an input with a new key. Returns the key and the file's content.
    ///
    /// # Errors
    /// Fails only for inputs of 4 GiB or more.
    pub fn seal(task: TaskId, input: &[u8]) -> Result<(FileKey, Vec<u8>), SealError> {
        let key = new_key();
        let capacity = input.len().next_multiple_of(FILE_CAPACITY);
        let sealed = DataKey::from_bytes(&key).seal(task, input, capacity)?;
        Ok((key, [&FILE_MARK, task.0.as_bytes().as_slice(), &sealed].concat()))
    }

    /// The size of a file of format 2 with an input of so many bytes.
    pub const fn chunked_bytes(bytes: u64) -> u64 {
        Self::HEAD_BYTES as u64 + bytes + bytes.div_ceil(CHUNK_BYTES as u64) * TAG_BYTES as u64
    }

    /// The length of the next chunk, if so many bytes of an input are left.
    pub fn chunk_bytes(bytes_left: u64) -> usize {
        bytes_left.min(CHUNK_BYTES as u64) as usize
    }

    /// The task to which a file with this beginning belongs. `None` for other files.
    #[must_use]
    pub fn task_of(head: &[u8]) -> Option<TaskId> {
        let rest = head.strip_prefix(&FILE_MARK).or_else(|| head.strip_prefix(&CHUNKED_MARK))?;
        Some(TaskId(uuid::Uuid::from_bytes(*rest.first_chunk()?)))
    }

    /// Whether a file that begins with these bytes could be taken for an input.
    #[must_use]
    pub fn may_begin_with(chunk: &[u8]) -> bool {
        let fits = |mark: &[u8; 16]| mark.iter().zip(chunk).all(|(mark, byte)| mark == byte);
        fits(&FILE_MARK) || fits(&CHUNKED_MARK)
    }

    /// What the task has instead of its input. It contains the key, so it is as secret as the
    /// input.
    #[must_use]
    pub fn reference(&self) -> Vec<u8> {
        [REFERENCE_MARK, &self.digest.0[..], self.key.as_slice()].concat()
    }

    /// Reads a reference. `None` if this is the input itself.
    #[must_use]
    pub fn referred_to(input: &[u8]) -> Option<Self> {
        let (digest, key) = input.strip_prefix(REFERENCE_MARK)?.split_first_chunk()?;
        Some(Self::new(Digest(*digest), Zeroizing::new(key.try_into().ok()?)))
    }

    #[must_use]
    pub const fn digest(&self) -> &Digest {
        &self.digest
    }

    /// Decrypts the file's content.
    ///
    /// # Errors
    /// Fails if it is damaged, or another file.
    pub fn open(&self, content: &[u8]) -> Result<Zeroizing<Vec<u8>>, OpenError> {
        self.read(content, content.len() as u64)
    }

    /// Decrypts a file of so many bytes. Format 2 needs no memory besides the result.
    pub fn read(&self, mut file: impl Read, bytes: u64) -> Result<Zeroizing<Vec<u8>>, OpenError> {
        let mut read = || {
            let mut head = [0; Self::HEAD_BYTES];
            file.read_exact(&mut head).ok()?;
            let task = Self::task_of(&head)?;
            let bytes = usize::try_from(bytes).ok()?.checked_sub(head.len())?;
            if head.starts_with(&CHUNKED_MARK) {
                return self.read_chunks(&mut file, &head, bytes);
            }
            let mut sealed = vec![0; bytes];
            file.read_exact(&mut sealed).ok()?;
            DataKey::from_bytes(&self.key).open(task, &sealed).ok()
        };
        read().ok_or(OpenError::Unreadable)
    }

    /// `bytes` is the length of all chunks with their tags.
    fn read_chunks(
        &self,
        file: &mut impl Read,
        head: &Head,
        bytes: usize,
    ) -> Option<Zeroizing<Vec<u8>>> {
        let count = bytes.div_ceil(CHUNK_BYTES + TAG_BYTES);
        let mut input = Zeroizing::new(vec![0; bytes.checked_sub(count * TAG_BYTES)?]);
        if input.is_empty() || input.len().div_ceil(CHUNK_BYTES) != count {
            return None;
        }
        let cipher = Cipher::new(&self.key);
        let mut tag = [0; TAG_BYTES];
        for (number, chunk) in input.chunks_mut(CHUNK_BYTES).enumerate() {
            file.read_exact(chunk).and_then(|()| file.read_exact(&mut tag)).ok()?;
            let nonce = nonce(number as u64, number + 1 == count);
            cipher.decrypt_in_place(&nonce, head, chunk, &tag).ok()?;
        }
        Some(input)
    }
}

type Head = [u8; InputFile::HEAD_BYTES];

fn new_key() -> FileKey {
    let mut key = Zeroizing::new([0; KEY_BYTES]);
    UnwrapErr(SysRng).fill_bytes(key.as_mut());
    key
}

fn nonce(number: u64, is_last: bool) -> Nonce {
    let mut nonce = [0; NONCE_BYTES];
    nonce[NONCE_BYTES - 9..NONCE_BYTES - 1].copy_from_slice(&number.to_be_bytes());
    nonce[NONCE_BYTES - 1] = u8::from(is_last);
    nonce
}

/// Writes a file of format 2, chunk by chunk.
pub struct InputWriter<W> {
    file: W,
    key: FileKey,
    head: Head,
    chunks: u64,
    bytes_left: u64,
}

impl<W: Write> InputWriter<W> {
    /// Begins the file for an input of so many bytes, with a new key.
    pub fn new(file: W, task: TaskId, bytes: u64) -> io::Result<Self> {
        Self::with_key(new_key(), file, task, bytes)
    }

    fn with_key(key: FileKey, mut file: W, task: TaskId, bytes: u64) -> io::Result<Self> {
        let mut head = [0; InputFile::HEAD_BYTES];
        let (mark, id) = head.split_at_mut(CHUNKED_MARK.len());
        mark.copy_from_slice(&CHUNKED_MARK);
        id.copy_from_slice(task.0.as_bytes());
        file.write_all(&head)?;
        Ok(Self { file, key, head, chunks: 0, bytes_left: bytes })
    }

    /// The length that the next chunk must have. It is 0 after the last one.
    pub fn next_chunk_bytes(&self) -> usize {
        InputFile::chunk_bytes(self.bytes_left)
    }

    /// Encrypts the next chunk in place, and writes it.
    pub fn write(&mut self, chunk: &mut [u8]) -> io::Result<()> {
        if chunk.is_empty() || chunk.len() != self.next_chunk_bytes() {
            return Err(io::Error::other("a chunk of the input has a wrong length"));
        }
        self.bytes_left -= chunk.len() as u64;
        let nonce = nonce(self.chunks, self.bytes_left == 0);
        self.chunks += 1;
        let tag = Cipher::new(&self.key).encrypt_in_place(&nonce, &self.head, chunk);
        let tag = tag.map_err(|_| io::Error::other(SealError))?;
        self.file.write_all(chunk)?;
        self.file.write_all(&tag)
    }

    /// Returns the key and the file. It opens only if all chunks were written.
    pub fn finish(self) -> (FileKey, W) {
        (self.key, self.file)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn task(n: u128) -> TaskId {
        TaskId(uuid::Uuid::from_u128(n))
    }

    #[test]
    fn an_input_in_a_file_opens_with_its_reference_only() {
        let (key, content) = InputFile::seal(task(1), b"a witness").unwrap();
        assert_eq!(InputFile::task_of(&content[..InputFile::HEAD_BYTES]), Some(task(1)));
        let reference = InputFile::new(Digest::of(&content), key).reference();
        let file = InputFile::referred_to(&reference).unwrap();
        assert_eq!(*file.digest(), Digest::of(&content));
        assert_eq!(file.open(&content).unwrap().as_slice(), b"a witness");
        let (_, other) = InputFile::seal(task(1), b"a witness").unwrap();
        let mut of_other_task = content.clone();
        of_other_task[InputFile::HEAD_BYTES - 1] ^= 1;
        for wrong in [&other, &of_other_task, &content[..100].to_vec(), &Vec::new()] {
            assert!(file.open(wrong).is_err());
        }
        for input in [b"{}".as_slice(), b"wtns", &reference[1..], &reference[..50]] {
            assert!(InputFile::referred_to(input).is_none());
        }
    }

    fn in_chunks(input: &[u8]) -> (InputFile, Vec<u8>) {
        let key = Zeroizing::new([7; KEY_BYTES]);
        let bytes = input.len() as u64;
        let mut writer = InputWriter::with_key(key, Vec::new(), task(1), bytes).unwrap();
        for chunk in input.chunks(CHUNK_BYTES) {
            writer.write(&mut chunk.to_vec()).unwrap();
        }
        assert!(writer.write(&mut [0]).is_err(), "a chunk after the last");
        let (key, content) = writer.finish();
        assert_eq!(content.len() as u64, InputFile::chunked_bytes(bytes));
        (InputFile::new(Digest::of(&content), key), content)
    }

    /// Another implementation of the cipher has made these bytes.
    #[test]
    fn format_2_has_fixed_bytes() {
        let (_, content) = in_chunks(b"a witness");
        let (head, chunk) = content.split_at(InputFile::HEAD_BYTES);
        assert_eq!(head, [b"zkpnet input 2\r\n".as_slice(), &1u128.to_be_bytes()].concat());
        assert_eq!(hex::encode(chunk), "23f82b8bd341b222b8198007eaa23bd1cbace00cbad4fb2e86");
        assert_eq!(InputFile::task_of(head), Some(task(1)));
        assert!(InputFile::may_begin_with(head) && !InputFile::may_begin_with(b"zkpnet input 3"));
        let (_, content) = in_chunks(&vec![9; CHUNK_BYTES + 5]);
        assert_eq!(
            hex::encode(<sha2::Sha256 as sha2::Digest>::digest(content)),
            "7628d352ce0227e7b5cd82c04e6e885916c0048362bc77573d57cb0b20eb2671"
        );
    }

    #[test]
    fn chunks_open_only_if_all_are_there_in_their_order() {
        for bytes in [1, CHUNK_BYTES, 2 * CHUNK_BYTES + 1] {
            let input: Vec<u8> = (0..bytes).map(|position| (position % 251) as u8).collect();
            let (file, content) = in_chunks(&input);
            assert!(*file.open(&content).unwrap() == input, "{bytes} bytes");
        }
        let (file, content) = in_chunks(&vec![9; 2 * CHUNK_BYTES + 1]);
        let (head, rest) = content.split_at(InputFile::HEAD_BYTES);
        let chunks: Vec<&[u8]> = rest.chunks(CHUNK_BYTES + TAG_BYTES).collect();
        let mut of_other_task = content.clone();
        of_other_task[InputFile::HEAD_BYTES - 1] ^= 1;
        for wrong in [
            head.to_vec(),
            [head, chunks[0], chunks[1]].concat(),
            [head, chunks[1], chunks[0], chunks[2]].concat(),
            [head, chunks[0], chunks[2]].concat(),
            content[..content.len() - 1].to_vec(),
            [content.as_slice(), &[0]].concat(),
            of_other_task,
        ] {
            assert_eq!(file.open(&wrong).err(), Some(OpenError::Unreadable));
        }
    }
}
