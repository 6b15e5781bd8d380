//! Writes the XML of EC2's replies.

/// The namespace of every reply of EC2.
const NAMESPACE: &str = "http://ec2.amazonaws.com/doc/2016-11-15/";
const STS_NAMESPACE: &str = "https://sts.amazonaws.com/doc/2011-06-15/";
const DECLARATION: &str = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n";

/// A sequence of XML elements.
#[derive(Debug, Default)]
pub(super) struct Xml {
    text: String,
}

impl Xml {
    /// `<name>value</name>` with the escaped value.
    pub(super) fn leaf(&mut self, name: &str, value: impl AsRef<str>) -> &mut Self {
        self.open(name);
        escape(value.as_ref(), &mut self.text);
        self.close(name)
    }

    /// Like `leaf`, but nothing if there is no value.
    pub(super) fn leaf_if(&mut self, name: &str, value: Option<impl AsRef<str>>) -> &mut Self {
        match value {
            Some(value) => self.leaf(name, value),
            None => self,
        }
    }

    /// `<name>true</name>` or `<name>false</name>`.
    pub(super) fn flag(&mut self, name: &str, value: bool) -> &mut Self {
        self.leaf(name, if value { "true" } else { "false" })
    }

    /// An element with nested elements.
    pub(super) fn nest(&mut self, name: &str, inside: impl FnOnce(&mut Self)) -> &mut Self {
        self.open(name);
        inside(self);
        self.close(name)
    }

    /// A list in EC2's form: an `<item>` for each value.
    pub(super) fn list<T>(
        &mut self,
        name: &str,
        items: impl IntoIterator<Item = T>,
        mut each: impl FnMut(&mut Self, T),
    ) -> &mut Self {
        self.nest(name, |xml| {
            for item in items {
                xml.nest("item", |xml| each(xml, item));
            }
        })
    }

    fn open(&mut self, name: &str) {
        self.text.push('<');
        self.text.push_str(name);
        self.text.push('>');
    }

    fn close(&mut self, name: &str) -> &mut Self {
        self.text.push_str("</");
        self.text.push_str(name);
        self.text.push('>');
        self
    }

    /// The complete reply to an action.
    pub(super) fn answer(action: &str, request_id: &str, inside: &Self) -> String {
        let Self { text } = inside;
        format!(
            "{DECLARATION}<{action}Response xmlns=\"{NAMESPACE}\"><requestId>{request_id}</requestId>{text}</{action}Response>"
        )
    }

    /// The complete reply of STS.
    pub(super) fn sts_answer(action: &str, request_id: &str, inside: &Self) -> String {
        let mut xml = Self::default();
        xml.nest(&format!("{action}Result"), |xml| xml.text.push_str(&inside.text));
        xml.nest("ResponseMetadata", |xml| {
            xml.leaf("RequestId", request_id);
        });
        format!("<{action}Response xmlns=\"{STS_NAMESPACE}\">{}</{action}Response>", xml.text)
    }

    /// The complete error reply of STS.
    pub(super) fn sts_refusal(code: &str, message: &str, request_id: &str) -> String {
        let mut xml = Self::default();
        xml.nest("Error", |xml| {
            xml.leaf("Type", "Sender").leaf("Code", code).leaf("Message", message);
        });
        xml.leaf("RequestId", request_id);
        format!("<ErrorResponse xmlns=\"{STS_NAMESPACE}\">{}</ErrorResponse>", xml.text)
    }

    /// The complete error reply. Like EC2's, it has no namespace.
    pub(super) fn refusal(code: &str, message: &str, request_id: &str) -> String {
        let mut xml = Self { text: DECLARATION.to_owned() };
        xml.nest("Response", |xml| {
            xml.nest("Errors", |xml| {
                xml.nest("Error", |xml| {
                    xml.leaf("Code", code).leaf("Message", message);
                });
            });
            xml.leaf("RequestID", request_id);
        });
        xml.text
    }
}

fn escape(value: &str, into: &mut String) {
    for c in value.chars() {
        match c {
            '&' => into.push_str("&amp;"),
            '<' => into.push_str("&lt;"),
            '>' => into.push_str("&gt;"),
            '"' => into.push_str("&quot;"),
            // XML 1.0 can't contain other control characters.
            c if c.is_control() && !matches!(c, '\t' | '\n' | '\r') => into.push('\u{fffd}'),
            c => into.push(c),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_escaped() {
        let mut xml = Xml::default();
        xml.leaf("a", "<&>\"\u{1}").flag("b", true).leaf_if("c", None::<&str>).list("d", [1, 2], |xml, n| {
            xml.leaf("n", n.to_string());
        });
        assert_eq!(
            xml.text,
            "<a>&lt;&amp;&gt;&quot;\u{fffd}</a><b>true</b><d><item><n>1</n></item><item><n>2</n></item></d>"
        );
    }
}
