//! The test vectors of RFC 3962 (appendix B) and RFC 8009 (appendix A). Keys come from keytabs, so none is made of a password.

use super::{Aes, Key};

const KEY_128: &str = "3705d96080c17728a0e800eab6e0d23c";
const KEY_256: &str = "6d404d37faf79f9df0d33568d320669800eb4836472ea8a026d16b7182460c52";

fn hex(text: &str) -> Vec<u8> {
    data_encoding::HEXLOWER.decode(text.as_bytes()).unwrap()
}

#[test]
fn ciphertext_stealing_has_the_vectors_of_rfc_3962() {
    let aes = Aes::new(b"chicken teriyaki");
    for encrypted in [
        "c6353568f2bf8cb4d8a580362da7ff7f97",
        "fc00783e0efdb2c1d445d4c8eff7ed2297687268d6ecccc0c07b25e25ecfe5",
        "39312523a78662d5be7fcbcc98ebf5a897687268d6ecccc0c07b25e25ecfe584",
        "97687268d6ecccc0c07b25e25ecfe584b3fffd940c16a18c1b5549d2f838029e39312523a78662d5be7fcbcc98ebf5",
        "97687268d6ecccc0c07b25e25ecfe5849dad8bbb96c4cdc03bc103e1a194bbd839312523a78662d5be7fcbcc98ebf5a8",
        "97687268d6ecccc0c07b25e25ecfe58439312523a78662d5be7fcbcc98ebf5a8\
         4807efe836ee89a526730dbc2f7bc8409dad8bbb96c4cdc03bc103e1a194bbd8",
    ]
    .map(hex)
    {
        let plain = &b"I would like the General Gau's Chicken, please, and wonton soup."[..encrypted.len()];
        assert_eq!(aes.encrypt_stealing(plain), encrypted);
        assert_eq!(aes.decrypt_stealing(&encrypted), plain);
    }
}

/// Each vector is a confounder and a message. The plain texts count up from 0.
fn assert_vectors(key: &Key, vectors: [[&str; 2]; 4], checksum: &str) {
    for ([confounder, message], length) in vectors.into_iter().zip([0_u8, 6, 16, 21]) {
        let plain = Vec::from_iter(0..length);
        let mut message = hex(message);
        assert_eq!(key.encrypt(2, &plain, &|bytes| bytes.copy_from_slice(&hex(confounder))), message);
        assert_eq!(key.decrypt(2, &message), Some(plain));
        message[0] ^= 1;
        assert_eq!(key.decrypt(2, &message), None);
    }
    assert_eq!(key.checksum(2, &[&Vec::from_iter(0..21_u8)]), hex(checksum));
}

#[test]
fn aes_128_has_the_vectors_of_rfc_8009() {
    let vectors = [
        ["7e5895eaf2672435bad817f545a37148", "ef85fb890bb8472f4dab20394dca781dad877eda39d50c870c0d5a0a8e48c718"],
        [
            "7bca285e2fd4130fb55b1a5c83bc5b24",
            "84d7f30754ed987bab0bf3506beb09cfb55402cef7e6877ce99e247e52d16ed4421dfdf8976c",
        ],
        [
            "56ab21713ff62c0a1457200f6fa9948f",
            "3517d640f50ddc8ad3628722b3569d2ae07493fa8263254080ea65c1008e8fc295fb4852e7d83e1e7c48c37eebe6b0d3",
        ],
        [
            "a7a4e29a4728ce10664fb64e49ad3fac",
            "720f73b18d9859cd6ccb4346115cd336c70f58edc0c4437c5573544c31c813bce1e6d072c1\
             86b39a413c2f92ca9b8334a287ffcbfc",
        ],
    ];
    assert_vectors(&Key::new(19, &hex(KEY_128)).unwrap(), vectors, "d78367186643d67b411cba9139fc1dee");
}

#[test]
fn aes_256_has_the_vectors_of_rfc_8009() {
    let vectors = [
        [
            "f764e9fa15c276478b2c7d0c4e5f58e4",
            "41f53fa5bfe7026d91faf9be959195a058707273a96a40f0a01960621ac612748b9bbfbe7eb4ce3c",
        ],
        [
            "b80d3251c1f6471494256ffe712d0b9a",
            "4ed7b37c2bcac8f74f23c1cf07e62bc7b75fb3f637b9f559c7f664f69eab7b6092237526ea0d1f61cb20d69d10f2",
        ],
        [
            "53bf8a0d105265d4e276428624ce5e63",
            "bc47ffec7998eb91e8115cf8d19dac4bbbe2e163e87dd37f49beca92027764f6\
             8cf51f14d798c2273f35df574d1f932e40c4ff255b36a266",
        ],
        [
            "763e65367e864f02f55153c7e3b58af1",
            "40013e2df58e8751957d2878bcd2d6fe101ccfd556cb1eae79db3c3ee86429f2b2a602ac86\
             fef6ecb647d6295fae077a1feb517508d2c16b4192e01f62",
        ],
    ];
    assert_vectors(&Key::new(20, &hex(KEY_256)).unwrap(), vectors, "45ee791567eefca37f4ac1e0222de80d43c3bfa06699672a");
}
