//! Reports to a peer on loopback.

use super::*;
use arbiter_core::report::Report;
use arbiter_proto::delta::DeltaReader;
use arbiter_proto::v1;
use arbiter_proto::v1::report_deltas_server::{ReportDeltas, ReportDeltasServer};
use arbiter_proto::v1::reports_server::{Reports, ReportsServer};
use futures::stream::BoxStream;
use tonic::transport::{Server, server::TcpIncoming};
use tonic::{Request, Response, Streaming};

/// It ends each stream of whole batches after the first one, and confirms no delta.
#[derive(Clone, Default)]
struct FakePeer {
    offers: bool,
    /// The form and the number of each batch.
    received: Arc<Mutex<Vec<(&'static str, u64)>>>,
}

impl FakePeer {
    fn note(&self, form: &'static str, batch: v1::Parcel) -> usize {
        let mut received = self.received.lock().unwrap();
        received.push((form, batch.own.unwrap().seq));
        received.len()
    }
}

#[tonic::async_trait]
impl Reports for FakePeer {
    async fn exchange(
        &self,
        request: Request<Streaming<v1::Parcel>>,
    ) -> Result<Response<v1::ExchangeReply>, Status> {
        if self.note("whole", request.into_inner().message().await?.unwrap()) == 3 {
            return Err(Status::aborted("enough"));
        }
        let reply = Response::new(v1::ExchangeReply {});
        Ok(if self.offers { delta::offer(reply) } else { reply })
    }
}

#[tonic::async_trait]
impl ReportDeltas for FakePeer {
    type ExchangeStream = BoxStream<'static, Result<v1::Receipt, Status>>;

    async fn exchange(
        &self,
        request: Request<Streaming<v1::Delta>>,
    ) -> Result<Response<Self::ExchangeStream>, Status> {
        let (peer, mut reader) = (self.clone(), DeltaReader::new(1_000));
        let receipts = request.into_inner().filter_map(move |delta| {
            let noted = delta.map(|delta| peer.note("delta", reader.read(delta).unwrap()));
            std::future::ready(noted.err().map(Err))
        });
        Ok(Response::new(receipts.boxed()))
    }
}

/// Why the sending has ended, and what the peer has received.
async fn send_to_peer(offers: bool) -> (Code, Vec<(&'static str, u64)>) {
    let peer = FakePeer { offers, ..FakePeer::default() };
    let incoming = TcpIncoming::bind(([127, 0, 0, 1], 0).into()).unwrap();
    let endpoint = endpoint(&incoming.local_addr().unwrap().to_string()).unwrap();
    let server = Server::builder().add_service(ReportsServer::new(peer.clone()));
    tokio::spawn(server.add_service(ReportDeltasServer::new(peer.clone())).serve_with_incoming(incoming));
    let (sender, newest) = watch::channel(None);
    tokio::spawn(async move {
        for seq in 1..=u64::MAX {
            sender.send_replace(Some(Arc::new(ReportBatch {
                own: Report { seq, ..Report::default() }.into(),
                relayed: Vec::new(),
            })));
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    });
    let line = Trust::none("test").line(endpoint, CONNECT_TIMEOUT, NodeId(2));
    let broken =
        send_until_broken(&line, ClusterId("test".to_owned()), BatchCodec::default(), newest, || ()).await;
    (broken.code(), peer.received.lock().unwrap().clone())
}

#[tokio::test]
async fn an_older_peer_gets_only_whole_parcels() {
    let (code, received) = send_to_peer(false).await;
    assert_eq!(code, Code::Aborted);
    assert!(matches!(received[..], [("whole", _), ("whole", _), ("whole", _)]), "{received:?}");
}

#[tokio::test]
async fn deltas_follow_an_offer_and_end_without_receipts() {
    let (code, received) = send_to_peer(true).await;
    assert_eq!(code, Code::DeadlineExceeded);
    assert!(matches!(received[..], [("whole", _), ("delta", a), .., ("delta", b)] if a < b), "{received:?}");
}
