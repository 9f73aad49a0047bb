//! Formats numbers, and sanitizes or escapes untrusted text for display.

use unicode_width::UnicodeWidthStr;
use whitewater_campaign as shared;
use whitewater_check::types::Nanos;
use whitewater_scenario::scenario::is_terminal_control;

/// A number with commas between thousands, such as `18,904`.
#[must_use]
pub fn format_number(number: impl Into<u128>) -> String {
    shared::format_number(number)
}

/// A number with its noun, such as `1 leader` or `3 leaders`.
#[must_use]
pub fn pluralize(number: impl Into<u128>, noun: &str) -> String {
    shared::pluralize(number, noun)
}

/// Replaces control characters, including line breaks, with spaces, so that untrusted text prints
/// safely on one line.
#[must_use]
pub fn printable(text: &str) -> String {
    shared::printable(text)
}

/// Replaces control characters in a text, but keeps its line breaks. A tab becomes four spaces.
#[must_use]
pub fn sanitize(text: impl Into<String>) -> String {
    let text = text.into();
    let is_control_char = |c: char| c != '\n' && is_terminal_control(c);
    if !text.contains(is_control_char) {
        return text;
    }
    // Stack traces from external programs contain tabs and, on Windows, CR LF line endings. Convert
    // those first, so that they do not become replacement characters.
    text.trim_end_matches('\r')
        .replace("\r\n", "\n")
        .replace('\t', "    ")
        .replace(is_control_char, "\u{fffd}")
}

/// Appends spaces until the text fills `width` terminal columns. The padding of `format!` counts
/// characters, which misaligns wide and combining characters.
pub(crate) fn pad_to_width(text: &str, width: usize) -> String {
    text.to_owned() + &" ".repeat(width.saturating_sub(text.width()))
}

/// Escapes text for an attribute or element of XML or HTML. Characters that XML forbids become U+FFFD.
pub(crate) fn escape_xml(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '&' => escaped.push_str("&amp;"),
            '<' => escaped.push_str("&lt;"),
            '>' => escaped.push_str("&gt;"),
            '"' => escaped.push_str("&quot;"),
            '\'' => escaped.push_str("&#39;"),
            '\n' => escaped.push_str("&#10;"),
            '\r' => escaped.push_str("&#13;"),
            '\t' => escaped.push_str("&#9;"),
            '\0'..'\u{20}' | '\u{fffe}' | '\u{ffff}' => escaped.push(char::REPLACEMENT_CHARACTER),
            c => escaped.push(c),
        }
    }
    escaped
}

/// Returns the first sentence of `text`, with control characters replaced by spaces.
pub(crate) fn first_sentence(text: &str) -> String {
    let text = printable(text);
    let end = text.find(". ").map_or(text.len(), |period_offset| period_offset + 1);
    text[..end].to_owned()
}

/// Formats virtual time in few characters: `170ms`, `1.25s`, `2m05s`, `3h20m`.
pub fn format_time(time: Nanos) -> String {
    let (millis, seconds) = (time / 1_000_000, time / 1_000_000_000);
    let with_rest = |whole: u64, unit: char, rest: u64, rest_unit: char| match rest {
        0 => format!("{}{unit}", format_number(whole)),
        _ => format!("{}{unit}{rest:02}{rest_unit}", format_number(whole)),
    };
    match seconds {
        0 if time > 0 => format!("{millis}ms"),
        0..100 => {
            format!("{seconds}.{:02}", millis % 1_000 / 10)
                .trim_end_matches('0')
                .trim_end_matches('.')
                .to_owned()
                + "s"
        }
        100..3_600 => with_rest(seconds / 60, 'm', seconds % 60, 's'),
        _ => with_rest(seconds / 3_600, 'h', seconds / 60 % 60, 'm'),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_padded_by_display_width_not_character_count() {
        assert_eq!(
            ["日本", "e\u{301}", "longer"].map(|text| pad_to_width(text, 5)),
            ["日本 ", "e\u{301}    ", "longer"]
        );
    }

    #[test]
    fn escaped_attribute_text_round_trips_through_an_xml_parser() {
        let xml = format!("<a b='{}'/>", escape_xml("<&'\"\n\r\t\0\u{ffff}"));
        let document = roxmltree::Document::parse(&xml).unwrap();
        assert_eq!(document.root_element().attribute("b"), Some("<&'\"\n\r\t\u{fffd}\u{fffd}"));
    }

    #[test]
    fn numbers_get_thousands_separators_and_plurals() {
        let texts = [0_u64, 7, 999, 1_000, 18_904, 1_234_567].map(format_number);
        assert_eq!(texts, ["0", "7", "999", "1,000", "18,904", "1,234,567"]);
        assert_eq!(format_number(1_u128 << 64), "18,446,744,073,709,551,616");
        assert_eq!([0_u8, 1, 2].map(|n| pluralize(n, "leader")), ["0 leaders", "1 leader", "2 leaders"]);
    }

    #[test]
    fn display_text_replaces_control_characters_and_keeps_first_sentence() {
        assert_eq!(printable("a\u{1b}[31m\nb"), "a [31m b");
        assert_eq!(first_sentence("One falls. Two stand."), "One falls.");
        assert_eq!(first_sentence("No stop 1.5 s"), "No stop 1.5 s");
    }

    #[test]
    fn sanitized_text_keeps_line_breaks_but_no_other_control_characters() {
        assert_eq!(sanitize("boom\r\n\tat A.b\r"), "boom\n    at A.b");
        assert_eq!(sanitize("FAIL\rPASS\u{1b}"), "FAIL\u{fffd}PASS\u{fffd}");
    }

    #[test]
    fn html_tags_and_quotes_are_escaped_as_entities() {
        assert_eq!(
            escape_xml("</script><img onerror='\"&"),
            "&lt;/script&gt;&lt;img onerror=&#39;&quot;&amp;"
        );
    }
}
