//! The signatures that robots of DingTalk and Feishu can ask for. Both refuse a time that is more than an hour off.

use arbiter_core::policy::ReceiverKind;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ring::hmac;
use serde_json::Value;

fn mac(key: &str, text: &str) -> String {
    STANDARD.encode(hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key.as_bytes()), text.as_bytes()))
}

/// DingTalk wants it in the URL, and Feishu in the JSON.
pub(super) fn sign(kind: ReceiverKind, key: &str, now_ms: u64, url: &mut String, json: &mut Value) {
    if kind == ReceiverKind::Dingtalk {
        let sign = mac(key, &format!("{now_ms}\n{key}"));
        let sign: String = form_urlencoded::byte_serialize(sign.as_bytes()).collect();
        let joint = if url.contains('?') { '&' } else { '?' };
        url.push_str(&format!("{joint}timestamp={now_ms}&sign={sign}"));
    } else if let Some(fields) = json.as_object_mut() {
        let seconds = (now_ms / 1_000).to_string();
        fields.insert("sign".to_owned(), mac(&format!("{seconds}\n{key}"), "").into());
        fields.insert("timestamp".to_owned(), seconds.into());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// The expected values are from Python's `hmac`.
    #[test]
    fn each_chat_gets_its_signature_in_its_place() {
        let signed = |kind| {
            let (mut url, mut json) = ("https://example.org/send?access_token=t".to_owned(), json!({}));
            sign(kind, "SECkey", 1_767_225_600_000, &mut url, &mut json);
            (url, json)
        };
        let (url, json) = signed(ReceiverKind::Dingtalk);
        assert_eq!(
            (url.split_once("=t&").unwrap().1, json),
            ("timestamp=1767225600000&sign=lMCNjuXad1JajbI0Q0yqsM%2FsY%2B9FxvWEX%2BfYsJbiPJ0%3D", json!({}))
        );
        assert_eq!(
            signed(ReceiverKind::Feishu).1,
            json!({"timestamp": "1767225600", "sign": "WtHojHcUfoeG080Ck/PaVnosqPpcNcHEADfCznm9tlU="})
        );
    }
}
