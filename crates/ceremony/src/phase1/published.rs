//! Hashes of large and public ceremonies, which take up to minutes to compute. A slow test computes
//! the smallest first challenges again, and `with_public_ptau` checks the published files.

use zkpnet_circom::{Beacon, Curve, POWER_MAX};

/// From this power on, the first challenge covers about a gigabyte or more. Even a small file can
/// claim to be cut from such a ceremony.
pub(crate) const STORED_FROM: u32 = 21;

/// The first challenge of each power from [`STORED_FROM`] on.
type Challenges = [&'static str; (POWER_MAX - STORED_FROM + 1) as usize];

const ON_BLS12_381: Challenges = [
    "ce00f2100dd876fdff8dd824f55307bcb72d724f29ff20b9e0760f3a65e5588a\
     65eaed57cbc61697111ae1f4cc7da2e62a85311c2ae683a041fb872b891c68dc",
    "c3d131d1f6524af670aedb4ef0c4e636d7e0d6a18740ef8b4551c2854ceca1fb\
     e8aad24ab086088cacea9515e6e3ba8745b32a1b0af3143d7ef74f9340e26c7f",
    "921855d7d8702daa81a6ddff90e62fef818666566aa2bc8b4171bc05e2d09302\
     b6de194e141138db4dc47c54e34c1bad9457b951b70b8fae6b2fc681a45513b5",
    "b2cd5d53aac5fd63c7a81426f1278b58a3b0a8efe0bd250689d563059b8d2425\
     7b4a742ae6e56031b37940b458163fea61fb7904e9a1eafdd4b6b46e1d1f585d",
    "54840b92054e51b8bca445ae2080917677f1c3f4ba253691f5186251db2f0489\
     55cd808005d2e2e053d6e50ceb6e7925a18b8136e86e5255f5ab27f032006b3a",
    "cdcca8f7487477c3e76402659e31da1ab9654edac37d101d5394febfa4b143c4\
     3b65b075171ee51f5cd29927ed9735a583a88dc8722bc16e1457838629db6e6b",
    "310750eece83e243cb0a869cc2644bd6f90156f21b4af31e283c98554c2ff7ac\
     c9a43bfb96fb5c5016e0ddecb3614dd362f29ee6bdef71633b9b382fabea52ef",
    "b8e04177cf3afbe1c815fa7b70f6e84b729c3b62282d1aa381e3ece77458ddbf\
     3727b0fb3ef299d6a6a337c58d606117ae988efe2359f1f2e69ec6cc8bfd96a6",
];

const ON_BN254: Challenges = [
    "d27e24afa6f9d22893b893924ab301023e558340a2f0fe360497061d7f91a659\
     d6bcd23467668ad92f65fb2998da8690014a8341cc795253cec84fb87fe195b8",
    "5b4d52085c949b60ab5060c93196dc51b2dc629c4dcfc5d1fdb9466e3c6c052b\
     d1f9bada6ee24a60c0474017b7c08f51fce83c75845fb489547aa9453e256cf6",
    "da01c213149ff5065924f3ade76df2ec6ae7bb941ab4ffe25e3e2d1ae9f0474f\
     aebb201bddef89d841692d71e10f3f7a3d0ffe5ce2b6162d8b692b95c28b4039",
    "adc423b1cd43ea5a40601c30364febdcdf4796f0ffc56c01e1f64019146e60f9\
     c9b68c75f1e36e275c336acbee5632f69569c9f2267dfda4ad59dcb15b8f3e84",
    "661de6f41b1150ac7448085558e5ecdaae345272e662da9851b0ff3816901a2b\
     2141722a38a35a314b41a53abba15f7198f30c57891111864081aa38d3012a5b",
    "5140c98bda53f8c1fc3a25d574c409d5de41561b585b4224ab5ed369a98f2e41\
     389c39c83b47470701e52261fa199918666181be3855d33e2ef19377365b038b",
    "36bcd31f9d5ed309ded4a17ee8279e34eceec40b56be88e2fb604aebe2c714ba\
     fbf99218e7269f20ec3392bab9d45f5198b826c94bd3d3c2d780f46dfd65be67",
    "93da91920d5a54a8a0fde55cd9dc3a10c4f3eef768b62c0948741370864254b4\
     c1920f3f29d4ebc0ef3acecf2e2db63a755713d77e1ed77347a56fbc317c7a93",
];

/// The beacon of PSE's files `ppot_0080`, and its value after 2^31 hashes.
const PSE_BEACON: &str = "af941599f6d640b5b4b6116d3ded861b3362a964c390edc270aef45ba17b6714\
                          8fb3d7ab901a68b1528c9bb3e16721cc000dda5d8466f4aa4a1c8ca9eb57d05e\
                          6c2d2e780d6a793df90a1ebd076bb3dd9b7d4075e3e68b36b86c1fb7c4feeded";
const PSE_HASHED: &str = "57c6461158fe57989110bbf87dad57c53179e6b69d73a703111b1329d92fdbb9";

pub(crate) fn first_challenge(curve: Curve, power: u32) -> Option<[u8; 64]> {
    let challenges = match curve {
        Curve::Bn254 => &ON_BN254,
        Curve::Bls12_381 => &ON_BLS12_381,
    };
    bytes(challenges.get(power.checked_sub(STORED_FROM)? as usize)?)
}

pub(crate) fn hashed(Beacon { value, iterations_log }: &Beacon) -> Option<[u8; 32]> {
    bytes(PSE_HASHED).filter(|_| *iterations_log == 31 && hex::encode(value) == PSE_BEACON)
}

fn bytes<const N: usize>(digits: &str) -> Option<[u8; N]> {
    hex::decode(digits).ok()?.try_into().ok()
}
