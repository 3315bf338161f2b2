//! ListTransactions: transactions that this broker coordinates, filtered by state, producer id, duration and pattern
//! (KIP-664, KIP-994, KIP-1152).

use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::api::context::transactions::{Answer, Command, Fault, Filter, Refused};
use ottla_host::CollectTree;
use ottla_java::re2::TextPattern;
use ottla_messages::list_transactions::{ListTransactionsRequest, ListTransactionsResponse, TransactionState};
use ottla_metadata::acl::Resource;
use ottla_wire::ErrorCode;

/// Names of the states, as clients may filter by them.
const STATES: [&str; 8] = [
    "Empty",
    "Ongoing",
    "PrepareCommit",
    "PrepareAbort",
    "CompleteCommit",
    "CompleteAbort",
    "Dead",
    "PrepareEpochFence",
];

/// Lists the transactional ids that the caller may see.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, ListTransactionsRequest<'a>>,
) -> ListTransactionsResponse<'a> {
    let request = &call.request;
    let pattern = match request.transactional_id_pattern.as_deref().filter(|pattern| !pattern.is_empty()) {
        Some(pattern) => match TextPattern::whole(pattern) {
            Ok(pattern) => Some(pattern),
            Err(_) => return failed(ErrorCode::INVALID_REGULAR_EXPRESSION),
        },
        None => None,
    };
    let filter = Filter {
        states: request.state_filters.iter().map(ToString::to_string).collect_tree(),
        producer_ids: request.producer_id_filters.iter().copied().collect_tree(),
        duration_ms: request.duration_filter,
    };
    let mut transaction_states = Vec::new();
    for answer in cx.coordinators.all_transactions(&Command::List(filter)).await {
        match answer {
            Ok(Answer::Listed(listings)) => {
                let is_seen = |id: &str| {
                    pattern.as_ref().is_none_or(|pattern| pattern.is_match(id))
                        && call.sees(cx, Resource::TransactionalId(id))
                };
                let seen = listings.iter().filter(|one| is_seen(&one.transactional_id));
                transaction_states.extend(seen.map(|one| TransactionState {
                    transactional_id: one.transactional_id.to_string().into(),
                    producer_id: one.producer_id.0,
                    transaction_state: one.state.into(),
                }));
            }
            Ok(_) => return failed(ErrorCode::UNKNOWN_SERVER_ERROR),
            // Another broker lists them.
            Err(Fault::Refused(Refused::NotCoordinator)) => {}
            Err(fault) => return failed(fault.code()),
        }
    }
    let unknown = call.request.state_filters.iter().filter(|state| !STATES.contains(&&***state));
    ListTransactionsResponse {
        unknown_state_filters: unknown.cloned().collect(),
        transaction_states,
        ..ListTransactionsResponse::default()
    }
}

fn failed<'a>(code: ErrorCode) -> ListTransactionsResponse<'a> {
    ListTransactionsResponse { error_code: code.code(), ..ListTransactionsResponse::default() }
}
