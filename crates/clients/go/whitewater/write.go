package whitewater

import (
	"bytes"
	"encoding/base64"
	"strconv"
)

// line is a line of JSON that is being written.
type line []byte

const hex = "0123456789abcdef"

func (l *line) raw(text string) { *l = append(*l, text...) }

// comma separates a value from the one before it, if there is one.
func (l *line) comma() {
	if n := len(*l); n > 0 && (*l)[n-1] != '{' && (*l)[n-1] != '[' {
		*l = append(*l, ',')
	}
}

func (l *line) key(name string) {
	l.comma()
	*l = append(append(append(*l, '"'), name...), '"', ':')
}

// value writes a number. Most are small, and strconv is several times slower for those.
func (l *line) value(number uint64) {
	switch {
	case number < 10:
		*l = append(*l, '0'+byte(number))
	case number < 100:
		*l = append(*l, '0'+byte(number/10), '0'+byte(number%10))
	case number < 10_000:
		l.value(number / 100)
		*l = append(*l, '0'+byte(number/10%10), '0'+byte(number%10))
	default:
		l.value(number / 10_000)
		low := uint32(number % 10_000)
		*l = append(*l, '0'+byte(low/1000), '0'+byte(low/100%10), '0'+byte(low/10%10), '0'+byte(low%10))
	}
}

// field writes a number after literal text, which includes any comma. It is the fast form of number.
func (l *line) field(prefix string, number uint64) {
	*l = append(*l, prefix...)
	l.value(number)
}

// nonzero is field for a number that defaults to 0.
func (l *line) nonzero(prefix string, number uint64) {
	if number != 0 {
		l.field(prefix, number)
	}
}

func (l *line) quoted(text string) {
	out, plain := append(*l, '"'), 0
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '"' || c == '\\':
			out, plain = append(append(out, text[plain:i]...), '\\', c), i+1
		case c < ' ':
			out, plain = append(append(out, text[plain:i]...), '\\', 'u', '0', '0', hex[c>>4], hex[c&15]), i+1
		}
	}
	*l = append(append(out, text[plain:]...), '"')
}

func (l *line) number(name string, value uint64) {
	l.key(name)
	l.value(value)
}

func (l *line) text(name, value string) {
	l.key(name)
	l.quoted(value)
}

func (l *line) truth(name string, value bool) {
	l.key(name)
	*l = strconv.AppendBool(*l, value)
}

func (l *line) entries(entries []Entry, payloads []string) {
	l.raw(`,"entries":[`)
	for i := range entries {
		l.entry(&entries[i], payloadAt(payloads, i))
	}
	l.raw("]")
}

func (l *line) entry(entry *Entry, payload string) {
	l.comma()
	l.field(`{"term":`, entry.Term)
	if entry.Members != nil {
		l.raw(`,"members":`)
		l.members(entry.Members)
	} else if entry.Command != "" {
		l.raw(`,"command":`)
		l.quoted(entry.Command)
	}
	l.payload(payload)
	l.raw("}")
}

func (l *line) snapshot(snapshot *Snapshot, attachments *Attachments) {
	l.raw("{")
	l.number("last_index", snapshot.LastIndex)
	l.number("last_term", snapshot.LastTerm)
	l.text("state", snapshot.State)
	l.payload(attachments.SnapshotPayload)
	if attachments.SnapshotMembers != nil {
		l.key("members")
		l.members(attachments.SnapshotMembers)
	}
	l.raw("}")
}

func (l *line) payload(payload string) {
	if payload != "" {
		l.key("payload")
		l.binary(payload)
	}
}

// binary writes one character per byte, which carries any bytes through JSON and keeps ASCII readable in traces.
func (l *line) binary(data string) {
	characters := make([]rune, len(data))
	for i := range characters {
		characters[i] = rune(data[i])
	}
	l.quoted(string(characters))
}

func (l *line) members(members *Members) {
	l.raw("{")
	l.nodes("voters", members.Voters)
	if len(members.Outgoing) > 0 {
		l.nodes("outgoing", members.Outgoing)
	}
	if len(members.Learners) > 0 {
		l.nodes("learners", members.Learners)
	}
	l.raw("}")
}

func (l *line) nodes(name string, nodes []int) {
	l.key(name)
	l.raw("[")
	for _, node := range nodes {
		l.comma()
		l.value(uint64(node))
	}
	l.raw("]")
}

// Quote encodes arbitrary bytes as a base64 JSON string, for Message.Body.
func Quote(data []byte) []byte {
	last := base64.RawStdEncoding.EncodedLen(len(data)) + 1
	body := make([]byte, last+1)
	body[0], body[last] = '"', '"'
	base64.RawStdEncoding.Encode(body[1:last], data)
	return body
}

// Unquote decodes a string produced by Quote.
func Unquote(body []byte) ([]byte, error) {
	text := bytes.Trim(body, `"`)
	data := make([]byte, base64.RawStdEncoding.DecodedLen(len(text)))
	_, err := base64.RawStdEncoding.Decode(data, text)
	return data, err
}
