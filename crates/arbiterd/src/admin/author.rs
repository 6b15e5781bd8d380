//! The author of a preview is named as that of the change is.

use crate::rights::{author, author_name, from_person};
use arbiter_proto::v1;
use arbiter_proto::v1::preview_request::Change;
use tonic::{Request, Status};

/// A request for a preview, with the author that the change itself would have.
pub(super) struct SignedPreview {
    pub request: v1::PreviewRequest,
    /// Set if the caller's role allows only the preview.
    pub caution: Option<String>,
}

impl SignedPreview {
    pub fn of(request: Request<v1::PreviewRequest>) -> Result<Self, Status> {
        let by = author_name(&request, author_in);
        let caution = lacking_role(&request);

        let mut request = from_person(request, |message| message.asking)?;
        match &mut request.change {
            Some(Change::Operate(operate)) => operate.by = by,
            Some(Change::HandOver(hand_over)) => hand_over.by = by,
            Some(Change::RevokeNode(_)) | None => {}
        }
        Ok(Self { request, caution })
    }
}

/// The author that the message names.
pub(super) fn author_in(request: &v1::PreviewRequest) -> &str {
    match &request.change {
        Some(Change::Operate(operate)) => &operate.by,
        Some(Change::HandOver(hand_over)) => &hand_over.by,
        Some(Change::RevokeNode(_)) | None => "",
    }
}

fn lacking_role(request: &Request<v1::PreviewRequest>) -> Option<String> {
    let Some(Change::Operate(operate)) = &request.get_ref().change else { return None };
    let change =
        Request::from_parts(request.metadata().clone(), request.extensions().clone(), operate.clone());

    let refusal = author(&change).err()?;
    Some(format!("you may not make this change yourself: {}", refusal.message()))
}
