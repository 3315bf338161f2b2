//! The loads of real clients. Apart from `java-busy` and `highest-rate`, they leave CPU idle on two cores, also beside Apache Kafka.

/// Keyed records at a steady rate, and groups of one member that read all of them.
#[derive(Clone, Copy, Debug)]
pub(super) struct ClientLoad {
    pub(super) name: &'static str,
    /// Otherwise it is the Java client. `cc` has to find the header and the library (Debian's librdkafka-dev).
    pub(super) is_librdkafka: bool,
    pub(super) partitions: i32,
    pub(super) groups: u32,
    pub(super) rate: OfferedRate,
    pub(super) has_tls: bool,
    /// The codec of large batches. None leaves the producer its defaults.
    pub(super) codec: Option<&'static str>,
    /// What `Steady.java` takes beside the settings of clients.
    pub(super) options: &'static [&'static str],
}

#[derive(Clone, Copy, Debug)]
pub(super) enum OfferedRate {
    /// A multiple of `--megabytes`.
    Share(f64),
    /// Records a second.
    Records(f64),
    Highest,
}

const JAVA: ClientLoad = ClientLoad {
    name: "java",
    is_librdkafka: false,
    partitions: 16,
    groups: 1,
    rate: OfferedRate::Share(1.0),
    has_tls: false,
    codec: None,
    options: &[],
};
const LIGHT: ClientLoad = ClientLoad { name: "light", rate: OfferedRate::Records(100.0), ..JAVA };

const fn batches(name: &'static str, codec: &'static str) -> ClientLoad {
    ClientLoad { name, codec: Some(codec), rate: OfferedRate::Records(10_000.0), ..JAVA }
}

pub(super) const HEADLINE: [ClientLoad; 15] = [
    JAVA,
    ClientLoad { name: "librdkafka", is_librdkafka: true, ..JAVA },
    ClientLoad { name: "slow-producers", options: &["producers=100"], ..LIGHT },
    ClientLoad { name: "five-groups", groups: 5, options: &["consumer.auto.commit.interval.ms=100"], ..LIGHT },
    ClientLoad {
        name: "transactions",
        options: &["transaction=20", "consumer.isolation.level=read_committed"],
        ..LIGHT
    },
    ClientLoad { name: "idle-consumers", groups: 100, rate: OfferedRate::Records(0.0), ..JAVA },
    batches("batches", "none"),
    ClientLoad { has_tls: true, ..batches("batches-tls", "none") },
    batches("batches-lz4", "lz4"),
    batches("batches-snappy", "snappy"),
    batches("batches-zstd", "zstd"),
    batches("batches-gzip", "gzip"),
    ClientLoad { name: "java-busy", rate: OfferedRate::Records(10_000.0), ..JAVA },
    ClientLoad { rate: OfferedRate::Records(40_000.0), ..batches("batches-busy", "none") },
    ClientLoad { rate: OfferedRate::Highest, ..batches("highest-rate", "none") },
];

const OTHERS: [ClientLoad; 3] = [
    LIGHT,
    ClientLoad { name: "java-1000p", partitions: 1000, rate: OfferedRate::Share(0.25), ..JAVA },
    ClientLoad { name: "java-10g", groups: 10, rate: OfferedRate::Share(0.25), ..JAVA },
];

pub(super) fn named(name: &str) -> Result<ClientLoad, String> {
    let all = || HEADLINE.into_iter().chain(OTHERS);
    all()
        .find(|load| load.name == name)
        .ok_or_else(|| format!("write one of {:?}", Vec::from_iter(all().map(|it| it.name))))
}
