package flow

import (
	"bytes"
	"encoding/json"
	"regexp"
	"strings"

	"github.com/weirstream/weir/connectors/tail"
	"github.com/weirstream/weir/internal/codec"
	"github.com/weirstream/weir/stream"
)

// tailSource follows logs.
var tailSource = Source{
	Name: "tail", Doc: "lines of log files as they grow and are rotated", Refuses: true,
	Plain: (*Settings).plain, Once: true, Why: "checkpoints hold the position in each log, and in rotated files that are not fully read",
	Settings: []Setting{
		{Name: "path", Type: Text, Required: true, Doc: "a log, or a pattern such as /var/log/app/*.log"},
		namesSetting, exceptSetting, formatSetting, matchSetting,
		{Name: "begins", Type: Text, Doc: "how the first line of a record begins, such as '\\d{4}-': others go on with it"},
		{Name: "start", Type: Choice, Choices: []string{"beginning", "end", "oldest"}, Doc: "where a new flow begins to read; beginning by default; oldest begins with the older parts of a log that path finds, such as app.log.1"},
		emptySetting,
	},
	Open: func(s *Settings) stream.Source[[]byte] {
		var o []tail.Option
		if match := s.match(); match != "" {
			o = append(o, tail.Match(match))
		}
		if names := s.expression("names"); names != "" {
			o = append(o, tail.Named(names))
		}
		if except := s.expression("except"); except != "" {
			o = append(o, tail.Except(except))
		}
		if s.Has("begins") {
			o = append(o, tail.Begins("^(?:"+s.Text("begins")+")"))
		}
		if s.Text("empty") == "keep" {
			o = append(o, tail.KeepEmpty())
		}
		switch s.Text("start") {
		case "end":
			o = append(o, tail.FromEnd())
		case "oldest":
			o = append(o, tail.FromOldest())
		}
		return tail.Source(s.Text("path"), stream.Raw(), o...)
	},
}

var (
	formatSetting = Setting{Name: "format", Type: Choice, Choices: []string{"text", "json"}, Doc: "text: the field line has each; json: each is a JSON object. text by default"}
	matchSetting  = Setting{Name: "match", Type: Text, Doc: "an expression whose named groups become fields, such as '(?P<host>\\S+) (?P<path>\\S+)'"}
)

// Settings that choose among the files which path finds.
var (
	namesSetting  = Setting{Name: "names", Type: Text, Doc: "a regular expression that the whole name of a file matches, such as 'app\\d+\\.log': others of the path are not read"}
	exceptSetting = Setting{Name: "except", Type: Text, Doc: "the same for files that are not read, such as '.*\\.tmp'"}
)

// expression returns a setting that is a regular one, "" without.
func (s *Settings) expression(name string) string {
	if _, err := regexp.Compile(s.Text(name)); err != nil {
		s.Fault(name, "%s is no regular expression: %v", name, err)
		return ""
	}
	return s.Text(name)
}

// match returns the expression that makes fields of a line, "" where it is JSON or goes on as it is.
func (s *Settings) match() string {
	match := s.Text("match")
	switch e, err := regexp.Compile(match); {
	case match != "" && s.Has("format"):
		s.Fault("format", "match makes fields of the text of a line: leave format out")
	case err != nil:
		s.Fault("match", "match is no regular expression: %v", err)
	case match != "" && strings.Join(e.SubexpNames(), "") == "":
		s.Fault("match", "match names no part of a line: write (?P<NAME>...)")
	case match == "" && s.Text("format") != "json" && !s.plain():
		return wholeLine
	}
	return match
}

const wholeLine = `^(?P<line>(?s:.*))$`

// outside returns what makes records of texts that do not come through the source: those that a test gives, and
// those that were refused and are put back.
func (b *builder) outside(r *reading) func(text []byte) ([]byte, error) {
	match := ""
	if r.set != nil && (b.test || b.again != nil) {
		if match = r.set.Text("match"); match == "" && r.plain {
			match = wholeLine
		}
	}
	if match == "" {
		return func(text []byte) ([]byte, error) { return text, nil }
	}
	if r.set.Has("begins") {
		match = "(?s)" + match
	}
	e := regexp.MustCompile(match)
	return func(text []byte) ([]byte, error) {
		var fields map[string]json.RawMessage
		if bytes.HasPrefix(text, []byte("{")) && json.Unmarshal(text, &fields) == nil && (fields[lineField] != nil || !r.plain) {
			return text, nil // as steps see it; where any text is a record other objects are such
		}
		return codec.Groups(e, bytes.TrimRight(text, "\r\n"))
	}
}

var emptySetting = Setting{Name: "empty", Type: Choice, Choices: []string{"skip", "keep"}, Doc: "what becomes of lines without a sign; they are passed over by default"}
