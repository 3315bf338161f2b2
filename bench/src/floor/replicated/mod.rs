//! The floor of a cluster: a node that replicates and encrypts and does nothing else.
//!
//! The leader receives a request, checks the CRC of each batch, decompresses it once if it has lz4, and appends it to a file.
//! It sends the request on to both followers, which append and respond, and then acknowledges. Each connection has a thread.

mod logs;

use std::net::{SocketAddr, TcpStream};
use std::path::PathBuf;
use std::time::Duration;

use ottla_messages::api::ApiKey;
use ottla_messages::fetch::{FetchRequest, FetchResponse, FetchableTopicResponse, PartitionData};
use ottla_messages::produce::ProduceRequest;
use ottla_wire::batch::{BatchHeader, HEADER_SIZE};
use ottla_wire::{Codec, Cursor, Encoder, Records};

use super::{produce, serve};
use crate::failure::{Result, said};
use crate::protocol::frame::{FETCH, PREFIX};
use crate::protocol::link::tls::Tls;
use crate::protocol::link::{Link, Writer};
use logs::{Logs, Part};

/// A leader begins its connection to a follower with this empty frame. The follower responds to each request with it.
const EMPTY: [u8; PREFIX] = [0; PREFIX];
/// The frames of Kafka's clients have a header of this size and blocks of at most 64 KB.
const LZ4_HEADER: usize = 7;
const LZ4_BLOCK_MAX: usize = 64 << 10;
/// Bit of a block's length that marks a block without compression.
const LZ4_STORED: u32 = 1 << 31;

/// Arguments of `floor replicated`.
#[derive(clap::Args, Debug)]
pub(crate) struct Options {
    /// Folder of the files.
    #[arg(long)]
    folder: PathBuf,
    /// Port on 127.0.0.1.
    #[arg(long)]
    port: u16,
    /// The other nodes.
    #[arg(long, value_delimiter = ',')]
    peers: Vec<SocketAddr>,
    /// Folder of the certificates; without it there is no TLS.
    #[arg(long)]
    certificates: Option<PathBuf>,
}

/// Serves one topic until killed. A node leads the partitions that clients write to it.
pub(crate) fn run(options: Options) -> Result<()> {
    let tls = options.certificates.as_deref().map(Tls::open).transpose()?;
    let node = Node { logs: Logs::new(options.folder)?, peers: options.peers, tls };
    serve(options.port, move |socket, _| node.serve(socket))
}

struct Node {
    logs: Logs,
    peers: Vec<SocketAddr>,
    tls: Option<Tls>,
}

impl Node {
    fn serve(&self, socket: TcpStream) -> Result<()> {
        let mut link = Link::accept(socket, self.tls.as_ref())?;
        let mut leading = None;
        while let Some(request) = link.reader.next_frame()? {
            if request.is_empty() {
                return self.follow(link);
            }
            if Cursor::new(request).i16()? == ApiKey::Fetch as i16 {
                self.fetch(request, &mut link.writer)?;
                continue;
            }
            let leader = match &mut leading {
                Some(leader) => leader,
                None => leading.insert(Leader::connect(self)?),
            };
            leader.append(request)?;
            // Requests that are already there go to the followers first, so that one wake-up serves them all.
            if !link.reader.wait(Duration::ZERO)? {
                leader.acknowledge(&mut link.writer)?;
            }
        }
        Ok(())
    }

    fn follow(&self, mut link: Link) -> Result<()> {
        while let Some(request) = link.reader.next_frame()? {
            let (_, message) = produce::decode(request)?;
            for (partition, batch) in batches(&message) {
                self.logs.append(partition, batch)?;
            }
            link.writer.send(&[&EMPTY])?;
        }
        Ok(())
    }

    fn fetch(&self, request: &[u8], writer: &mut Writer) -> Result<()> {
        let mut cursor = Cursor::new(request);
        let correlation = produce::correlation(&mut cursor)?;
        let parts = self.logs.read(&FetchRequest::decode(&mut cursor, FETCH)?)?;
        let partition = |part: &Part| PartitionData {
            partition_index: part.partition,
            high_watermark: part.high_watermark,
            records: Some(Records::Elsewhere { id: 0, length: part.length }),
            ..Default::default()
        };
        let topic = FetchableTopicResponse { partitions: parts.iter().map(partition).collect(), ..Default::default() };
        let mut out = Encoder::new();
        out.i32(0);
        out.i32(correlation);
        out.uvarint(0);
        FetchResponse { responses: vec![topic], ..Default::default() }.encode(&mut out, FETCH)?;
        out.patch_i32(0, (out.total() - PREFIX) as i32);
        let (bytes, cuts) = out.into_parts();
        let mut sent = 0;
        for (cut, part) in cuts.iter().zip(&parts) {
            writer.send_with_file(&bytes[sent..cut.at], &part.file, part.from, part.length as usize)?;
            sent = cut.at;
        }
        writer.send(&[&bytes[sent..]])
    }
}

/// The state of a producer's connection.
struct Leader<'a> {
    logs: &'a Logs,
    followers: Vec<Link>,
    /// Requests that the followers have not confirmed, their partitions, and their responses.
    unconfirmed: usize,
    partitions: Vec<i32>,
    responses: Vec<u8>,
    encoder: Encoder,
    block: Vec<u8>,
}

impl Leader<'_> {
    fn connect(node: &Node) -> Result<Leader<'_>> {
        let mut followers = Vec::new();
        for peer in &node.peers {
            let mut link = Link::connect(*peer, node.tls.as_ref())?;
            link.writer.send(&[&EMPTY])?;
            followers.push(link);
        }
        Ok(Leader {
            logs: &node.logs,
            followers,
            unconfirmed: 0,
            partitions: Vec::new(),
            responses: Vec::new(),
            encoder: Encoder::new(),
            block: vec![0; LZ4_BLOCK_MAX],
        })
    }

    fn append(&mut self, request: &[u8]) -> Result<()> {
        let (correlation, message) = produce::decode(request)?;
        for (partition, batch) in batches(&message) {
            produce::check(batch)?;
            if BatchHeader::read(batch)?.codec() == Some(Codec::Lz4) {
                decompress(&batch[HEADER_SIZE..], &mut self.block).ok_or_else(|| said("a batch with damaged lz4"))?;
            }
            self.logs.append(partition, batch)?;
            self.partitions.push(partition);
        }
        for follower in &mut self.followers {
            follower.writer.send(&[&(request.len() as u32).to_be_bytes(), request])?;
        }
        produce::encode(&mut self.encoder, correlation, &message, 0)?;
        self.responses.extend_from_slice(self.encoder.bytes());
        self.unconfirmed += 1;
        Ok(())
    }

    fn acknowledge(&mut self, producer: &mut Writer) -> Result<()> {
        for follower in &mut self.followers {
            (0..self.unconfirmed).try_for_each(|_| follower.reader.response().map(drop))?;
        }
        self.logs.commit(&self.partitions);
        producer.send(&[&self.responses])?;
        self.unconfirmed = 0;
        self.partitions.clear();
        self.responses.clear();
        Ok(())
    }
}

fn batches<'a>(request: &'a ProduceRequest<'_>) -> impl Iterator<Item = (i32, &'a [u8])> {
    let partitions = request.topic_data.iter().flat_map(|topic| &topic.partition_data);
    partitions.map(|partition| (partition.index, partition.records.map_or(&[][..], |records| records.bytes())))
}

/// Decompresses each block of an LZ4 frame into `block`. Returns none if the frame is damaged.
fn decompress(frame: &[u8], block: &mut [u8]) -> Option<()> {
    let mut rest = frame.get(LZ4_HEADER..)?;
    loop {
        let (length, after) = rest.split_first_chunk::<4>()?;
        let length = u32::from_le_bytes(*length);
        if length == 0 {
            return Some(());
        }
        let (data, after) = after.split_at_checked((length & !LZ4_STORED) as usize)?;
        if length & LZ4_STORED == 0 {
            lz4_flex::block::decompress_into(data, block).ok()?;
        }
        rest = after;
    }
}
