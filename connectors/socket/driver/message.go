package driver

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/weirstream/weir/connectors/socket"
	"github.com/weirstream/weir/formats/cell"
)

var (
	facilities = strings.Fields("kern user mail daemon auth syslog lpr news uucp cron authpriv ftp ntp audit alert clock local0 local1 local2 local3 local4 local5 local6 local7")
	severities = strings.Fields("emerg alert crit err warning notice info debug")

	priority = regexp.MustCompile(`^<(\d{1,3})>`)
	// stamped is what RFC 3164 messages begin with, also as rsyslog (RFC 3339) and Cisco (counters before it, a year
	// within it, a colon behind it) write it.
	stamped = regexp.MustCompile(`^(?:\d*: ){0,2}[*.]?(?:([A-Z][a-z]{2} [ \d]\d) (\d{4} )?(\d\d:\d\d:\d\d(?:\.\d+)?)|(\d{4}-\d\d-\d\dT\S+?))(?:(?: [A-Z]{3,4})?: +| +)`)
	host    = regexp.MustCompile(`^([^\s:\[\]]+|[\da-fA-F:.]*:[\da-fA-F:.]*[\da-fA-F]) +`) // 10.0.0.7, ::1
	tagged  = regexp.MustCompile(`^([^\s:\[\]]{1,64})(?:\[([^\]]*)\])?:(?: |$)`)
	element = regexp.MustCompile(`^\[([^\s="\]]{1,32})((?: [^\s="\]]{1,32}="(?:[^"\\\]]|\\.)*")*)\]`)
	pair    = regexp.MustCompile(`(?s) ([^\s="\]]{1,32})="((?:[^"\\\]]|\\.)*)"`)
	escaped = strings.NewReplacer(`\"`, `"`, `\\`, `\`, `\]`, `]`)
)

// message makes JSON of a syslog message that came at a time. Where it cannot be read it is returned as it is.
func message(raw []byte, from string, at time.Time, zone *time.Location) ([]byte, error) {
	text := strings.TrimRight(string(raw), "\r\n\x00")
	m := socket.Message{Sender: from, Raw: text}
	p := priority.FindStringSubmatch(text)
	if p == nil {
		return raw, errors.New("it is no syslog message: that begins with a priority, such as <13>")
	}
	if m.Priority, _ = strconv.Atoi(p[1]); m.Priority >= 8*len(facilities) { //nolint:errcheck // digits
		return raw, fmt.Errorf("the priority is %d: want at most 191", m.Priority)
	}
	if !utf8.Valid(raw) {
		return raw, fmt.Errorf("%s: the option any keeps such bytes as escapes", cell.NotUTF8(raw))
	}
	m.Facility, m.Severity = facilities[m.Priority/8], severities[m.Priority%8]
	text = text[len(p[0]):]
	var err error
	if rest, ok := strings.CutPrefix(text, "1 "); ok {
		err = structured(&m, rest)
	} else {
		plain(&m, text, at, zone)
	}
	if err != nil {
		return raw, err
	}
	return json.Marshal(m)
}

// unread makes JSON of what is no message: RFC 3164 wants it to pass for one with the priority 13.
func unread(raw []byte, from string) ([]byte, error) {
	text := strings.TrimRight(string(raw), "\r\n\x00")
	return json.Marshal(socket.Message{Facility: facilities[13/8], Severity: severities[13%8], Priority: 13, Message: text, Sender: from, Raw: text})
}

// escapeInvalid writes bytes that are not UTF-8 as in \xe9, because JSON cannot hold them.
func escapeInvalid(raw []byte) []byte {
	if utf8.Valid(raw) {
		return raw
	}
	var out []byte
	for len(raw) > 0 {
		r, size := utf8.DecodeRune(raw)
		if r == utf8.RuneError && size == 1 {
			out = fmt.Appendf(out, `\x%02x`, raw[0])
		} else {
			out = append(out, raw[:size]...)
		}
		raw = raw[size:]
	}
	return out
}

// structured reads what RFC 5424 has behind the version.
func structured(m *socket.Message, text string) error {
	var head [5]string
	for i, name := range []string{"time", "host", "app", "process", "id"} {
		var ok bool
		if head[i], text, ok = strings.Cut(text, " "); !ok || head[i] == "" {
			return fmt.Errorf("it has no %s, as RFC 5424 wants it: a dash stands for none", name)
		}
	}
	if head[0] != "-" {
		t, err := time.Parse(time.RFC3339, head[0])
		if err != nil {
			return fmt.Errorf("the time is %q: RFC 5424 wants one such as 2026-01-31T12:00:00.5Z", head[0])
		}
		m.Time = &t
	}
	m.Host, m.App, m.PID, m.ID = said(head[1]), said(head[2]), said(head[3]), said(head[4])
	if rest, ok := strings.CutPrefix(text, "-"); ok {
		text = rest
	} else {
		m.Data = map[string]map[string]string{}
		for {
			e := element.FindStringSubmatch(text)
			if e == nil {
				break
			}
			values := map[string]string{}
			for _, p := range pair.FindAllStringSubmatch(e[2], -1) {
				values[p[1]] = escaped.Replace(p[2])
			}
			m.Data[e[1]], text = values, text[len(e[0]):]
		}
	}
	if text != "" && text[0] != ' ' || m.Data != nil && len(m.Data) == 0 {
		return fmt.Errorf("its structured data is not what RFC 5424 wants, from %.50q on", text)
	}
	m.Message = strings.TrimPrefix(strings.TrimPrefix(text, " "), "\ufeff")
	return nil
}

func said(s string) *string {
	if s == "-" || s == "" {
		return nil
	}
	return &s
}

// plain reads what RFC 3164 has behind the priority, all parts of which may be missing.
func plain(m *socket.Message, text string, at time.Time, zone *time.Location) {
	if s := stamped.FindStringSubmatch(text); s != nil {
		if t, ok := moment(s, at, zone); ok {
			m.Time, text = &t, text[len(s[0]):]
			if h := host.FindStringSubmatch(text); h != nil {
				m.Host, text = &h[1], text[len(h[0]):]
			}
		}
	}
	if t := tagged.FindStringSubmatch(text); t != nil {
		m.App, m.PID, text = &t[1], said(t[2]), text[len(t[0]):]
	}
	m.Message = text
}

// moment reads a time. One without a year is that which is nearest to when the message came.
func moment(s []string, at time.Time, zone *time.Location) (t time.Time, ok bool) {
	if s[4] != "" {
		t, err := time.Parse(time.RFC3339, s[4])
		return t, err == nil
	}
	if s[2] != "" {
		t, err := time.ParseInLocation("Jan _2 2006 15:04:05", s[1]+" "+s[2]+s[3], zone)
		return t, err == nil
	}
	for year := at.Year() - 1; year <= at.Year()+1; year++ {
		x, err := time.ParseInLocation("2006 Jan _2 15:04:05", fmt.Sprint(year, " ", s[1], " ", s[3]), zone)
		if err == nil && (!ok || x.Sub(at).Abs() < t.Sub(at).Abs()) { // there is not each day in each year
			t, ok = x, true
		}
	}
	return t, ok
}
