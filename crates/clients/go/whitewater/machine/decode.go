package machine

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
)

// decodeRequest reads the frequent requests itself, because encoding/json would take a fifth of a test's time.
func decodeRequest(line []byte, r *request) error {
	if d := (decoder{line}); d.request(r) {
		return nil
	}
	*r = request{}
	return json.Unmarshal(line, r)
}

// decoder reads JSON without spaces, escapes, negative numbers or rare fields. Its methods return false for any other.
type decoder struct{ rest []byte }

// maxDigits cannot overflow an int64.
const maxDigits = 18

func (d *decoder) request(r *request) bool {
	return d.object(func(name []byte) bool {
		switch string(name) {
		case "call":
			call, ok := d.text()
			r.Call = string(call)
			return ok
		case "now_ms":
			return decodeNumber(d, &r.NowMs)
		case "seed":
			return decodeNumber(d, &r.Seed)
		case "run_seed":
			return decodeNumber(d, &r.RunSeed)
		case "node":
			return decodeNumber(d, &r.Node)
		case "client":
			return decodeNumber(d, &r.Client)
		case "serial":
			return decodeNumber(d, &r.Serial)
		case "value_size":
			return decodeNumber(d, &r.ValueSize)
		case "index":
			return decodeNumber(d, &r.Index)
		case "term":
			return decodeNumber(d, &r.Term)
		case "data":
			return d.bytes(&r.Data)
		case "skip_state":
			r.SkipState = d.skip("true")
			return r.SkipState
		case "entries":
			return d.list("[", "]", func() bool {
				r.Entries = append(r.Entries, wireEntry{})
				return d.entry(&r.Entries[len(r.Entries)-1])
			})
		}
		return false
	}) && len(d.rest) == 0
}

func (d *decoder) entry(e *wireEntry) bool {
	return d.object(func(name []byte) bool {
		switch string(name) {
		case "index":
			return decodeNumber(d, &e.Index)
		case "term":
			return decodeNumber(d, &e.Term)
		case "time_ms":
			return decodeNumber(d, &e.TimeMs)
		case "command":
			return d.bytes(&e.Command)
		case "voters":
			return d.list("[", "]", func() bool {
				e.Voters = append(e.Voters, 0)
				return decodeNumber(d, &e.Voters[len(e.Voters)-1])
			})
		}
		return false
	})
}

func (d *decoder) object(value func(name []byte) bool) bool {
	return d.list("{", "}", func() bool {
		name, ok := d.text()
		return ok && d.skip(":") && value(name)
	})
}

// list reads one or more items between two brackets.
func (d *decoder) list(start, end string, item func() bool) bool {
	ok := d.skip(start) && item()
	for ok && d.skip(",") {
		ok = item()
	}
	return ok && d.skip(end)
}

func (d *decoder) skip(token string) bool {
	found := len(d.rest) >= len(token) && string(d.rest[:len(token)]) == token
	if found {
		d.rest = d.rest[len(token):]
	}
	return found
}

func (d *decoder) text() (text []byte, ok bool) {
	if d.skip(`"`) {
		text, d.rest, ok = bytes.Cut(d.rest, []byte(`"`))
	}
	return text, ok && bytes.IndexByte(text, '\\') < 0
}

func (d *decoder) bytes(target *[]byte) bool {
	text, ok := d.text()
	data := make([]byte, base64.StdEncoding.DecodedLen(len(text)))
	size, err := base64.StdEncoding.Decode(data, text)
	*target = data[:size]
	return ok && err == nil
}

func decodeNumber[N int | int64 | uint64](d *decoder, target *N) bool {
	digits := 0
	for *target = 0; digits < len(d.rest) && '0' <= d.rest[digits] && d.rest[digits] <= '9'; digits++ {
		*target = *target*10 + N(d.rest[digits]-'0')
	}
	d.rest = d.rest[digits:]
	return 0 < digits && digits <= maxDigits
}
