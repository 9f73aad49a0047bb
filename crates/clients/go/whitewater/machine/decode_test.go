package machine

import (
	"encoding/json"
	"reflect"
	"testing"
)

func TestDecoderAgreesWithTheStandardLibrary(t *testing.T) {
	for line, isFrequent := range map[string]bool{
		`{"call":"start","node":3,"now_ms":1735689600000,"seed":8833825366165779}`:                   true,
		`{"call":"generate","client":1,"serial":2,"run_seed":3,"value_size":4}`:                      true,
		`{"call":"restore","index":4294967296,"term":2,"data":"/+8=","skip_state":true}`:             true,
		`{"call":"apply","entries":[{"index":1,"term":2,"time_ms":3,"command":"YQ=="},{"index":2}]}`: true,

		`{"entries":[{"command":""}]}`:            true,
		`{"entries":[{"index":1},{"voters":[]}]}`: false,
		`{"entries":[{"voters":[1,23]}]}`:         true,
		`{"call":"a\"b"}`:                         false,
		`{"data":"\/+8="}`:                        false,
		`{"data":"YQ"}`:                           false,
		`{"seed":18446744073709551615}`:           false,
		`{"seed":18446744073709551616}`:           false,
		`{"now_ms":-1}`:                           false,
		`{"seed":1, "crash":{"at":1}}`:            false,
		`{"seed":1}}`:                             false,
	} {
		if (&decoder{[]byte(line)}).request(new(request)) != isFrequent {
			t.Errorf("%s takes the wrong path", line)
		}
		for end := 0; end <= len(line); end++ {
			var got, want request
			err, wantErr := decodeRequest([]byte(line[:end]), &got), json.Unmarshal([]byte(line[:end]), &want)
			if (err == nil) != (wantErr == nil) || !reflect.DeepEqual(got, want) {
				t.Errorf("%s: got %+v, %v; want %+v, %v", line[:end], got, err, want, wantErr)
			}
		}
	}
}
