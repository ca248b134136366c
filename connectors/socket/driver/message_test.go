package driver

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/socket"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/inbox"
)

// Messages are read as machines, devices and their relays write them, and what is none says why.
func TestMessages(t *testing.T) {
	at := time.Date(2027, 1, 1, 0, 0, 3, 0, time.UTC)
	for _, tt := range []struct{ name, raw, want string }{
		{"RFC 3164", "<34>Oct 11 22:14:15 mymachine su: 'su root' failed for lonvick\n", "2026-10-11T22:14:15Z mymachine su - auth crit|'su root' failed for lonvick"},
		{"the year before", "<13>Dec 31 23:59:59 h a[7]: x", "2026-12-31T23:59:59Z h a 7 user notice|x"},
		{"a clock that is ahead", "<13>Jan  1 00:00:04 h a: x", "2027-01-01T00:00:04Z h a - user notice|x"},
		{"rsyslog, forwarded", "<30>2026-12-24T08:43:25.123456+01:00 web-1 nginx[31]: GET / 200", "2026-12-24T08:43:25.123456+01:00 web-1 nginx 31 daemon info|GET / 200"},
		{"busybox, without a host", "<13>Dec 24 08:43:25 root: hello", "2026-12-24T08:43:25Z - root - user notice|hello"},
		{"no time", "<13>cron[9]: hello: world", "- - cron 9 user notice|hello: world"},
		{"text alone", "<0>it burns", "- - - - kern emerg|it burns"},
		{"Cisco", "<189>237: 000104: *Jan  8 2026 19:46:03.295 UTC: %SYS-5-CONFIG_I: Configured from console", "2026-01-08T19:46:03.295Z - %SYS-5-CONFIG_I - local7 notice|Configured from console"},
		{"an address as host", "<13>Dec 24 08:43:25 fe80::1 a: x", "2026-12-24T08:43:25Z fe80::1 a - user notice|x"},
		{"RFC 5424", `<165>1 2003-10-11T22:14:15.003Z mymachine.example.com evntslog 8710 ID47 [exampleSDID@32473 iut="3" eventSource="App \"x\" [1\]"][b] ` + "\ufeffAn application event", "2003-10-11T22:14:15.003Z mymachine.example.com evntslog 8710 local4 notice|An application event" + ` ID47 {"b":{},"exampleSDID@32473":{"eventSource":"App \"x\" [1]","iut":"3"}}`},
		{"RFC 5424, with nothing", "<13>1 - - - - - -", "- - - - user notice|"},
		{"no priority", "hello", "it is no syslog message: that begins with a priority, such as <13>"},
		{"Latin-1", "<13>a: Gr\xfc\xdfe", "the text is not UTF-8: byte 0xfc would be ü in Windows-1252: the option any keeps such bytes as escapes"},
		{"a high priority", "<192>x", "the priority is 192: want at most 191"},
		{"RFC 5424, cut", "<13>1 - h", "it has no host, as RFC 5424 wants it: a dash stands for none"},
		{"RFC 5424, another time", "<13>1 Oct h a p i - x", `the time is "Oct": RFC 5424 wants one such as 2026-01-31T12:00:00.5Z`},
		{"RFC 5424, data that does not end", `<13>1 - h a p i [x a="b" x`, `its structured data is not what RFC 5424 wants, from "[x a=\"b\" x" on`},
		{"RFC 5424, without data", "<13>1 - h a p i x", `its structured data is not what RFC 5424 wants, from "x" on`},
	} {
		record, err := message([]byte(tt.raw), "10.0.0.7", at, time.UTC)
		if err != nil {
			if err.Error() != tt.want || string(record) != tt.raw {
				t.Errorf("%s: %v, want %s", tt.name, err, tt.want)
			}
			continue
		}
		var m socket.Message
		if err := json.Unmarshal(record, &m); err != nil || m.Raw != strings.TrimRight(tt.raw, "\n") || m.Sender != "10.0.0.7" {
			t.Fatal(tt.name, err, m)
		}
		got := "-"
		if m.Time != nil {
			got = m.Time.Format(time.RFC3339Nano)
		}
		for _, s := range []*string{m.Host, m.App, m.PID} {
			if s == nil {
				got += " -"
			} else {
				got += " " + *s
			}
		}
		got += " " + m.Facility + " " + m.Severity + "|" + m.Message
		if m.ID != nil {
			data, err := json.Marshal(m.Data)
			if err != nil {
				t.Fatal(err)
			}
			got += " " + *m.ID + " " + string(data)
		}
		if got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
		}
	}
}

// What is no message passes for one, if that is wanted.
func TestAny(t *testing.T) {
	p, err := read(dataflow.Connector{Kind: socket.SyslogKind, Options: map[string]string{"address": "127.0.0.1:1", "any": "true"}})
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{"<14>a: b": "14 b", "hello\n": "13 hello", "<192>x": "13 <192>x", "<14>a: Gr\xfc\xdfe, é": `14 Gr\xfc\xdfe, é`} {
		var m socket.Message
		record, err := p.record(inbox.Entry{Record: []byte("10.0.0.7\n" + text)})
		if err == nil {
			err = json.Unmarshal(record, &m)
		}
		if got := fmt.Sprint(m.Priority, " ", m.Message); err != nil || got != want || m.Sender != "10.0.0.7" {
			t.Errorf("%q: %s of %s, %v, want %s", text, got, m.Sender, err, want)
		}
	}
}
