//! `doctor`: examines all nodes for problems that could prevent a failover or a restart.

use crate::client::Admin;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::session::Session;
use arbiter_core::health::Severity;
use arbiter_proto::v1;

pub(crate) async fn run(session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let reply = ask(session).await?;
    // What is only for information is no problem.
    let is_problem = |alarm: &v1::Alarm| alarm.urgency != Severity::Info.name();
    let healthy = !reply.findings.iter().filter_map(|finding| finding.alarm.as_ref()).any(is_problem);
    session.show(&reply)?;
    Ok(match session.exit_of(&reply.answered) {
        Exit::Ok if !healthy => Exit::Degraded,
        exit => exit,
    })
}

pub(super) async fn ask(session: &mut Session<'_, '_>) -> Result<v1::DoctorReply, Failure> {
    let request = v1::DoctorRequest { asking: session.asking(), own: false };
    let send = async |admin: &mut Admin, request| admin.doctor(request).await;
    session.read("doctor", request, send).await
}
