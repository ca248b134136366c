package joblog

import (
	"fmt"
	"log/slog"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/weirstream/weir/dataflow"
)

const (
	// maxText is how many bytes of a line are stored.
	maxText = 16 << 10
	// maxSecret is the longest secret that is still hidden where a line was cut in the middle of it.
	maxSecret = 8 << 10

	// timeLayout has a fixed width, so that lines sort by time as text.
	timeLayout = "2006-01-02T15:04:05.000000Z"
	timeWidth  = len("time=") + len(timeLayout)
)

// An entry is a line that is not stored yet. Most of the work is left until then, because it may be dropped.
type entry struct {
	at      time.Time
	level   slog.Level
	attempt dataflow.Attempt // 0: unknown
	source  string           // the program that printed text; "": text is the fields of a log record
	text    string
	routine bool // its message is dataflow.CheckpointComplete
}

// cost is roughly the size of the entry in the store.
func (e entry) cost() int { return len(e.text) + 100 }

// workerRecord matches what a slog.TextHandler writes, as the engine in a worker does.
var workerRecord = regexp.MustCompile(`^time=\S+ level=(DEBUG|INFO|WARN|ERROR) (msg=.*)$`)

// format returns the entry as one line of key=value pairs, without secrets and control characters.
func (e entry) format(node string, hide func(string) string) string {
	level, text := e.level.String(), hide(e.text)
	if len(e.text) >= MaxLine { // its end may be the first half of a secret
		text = text[:max(0, len(text)-maxSecret)]
	}
	if e.source != "" {
		if m := workerRecord.FindStringSubmatch(text); m != nil && printable(text) {
			level, text = m[1], m[2]
		} else {
			text = "msg=" + strconv.Quote(text)
		}
		text = "source=" + e.source + " " + text
	}
	if len(text) > maxText {
		text = strings.ToValidUTF8(text[:maxText], "") + " [cut]"
	}
	return fmt.Sprintf("time=%s level=%s node=%s attempt=%d %s\n", e.at.UTC().Format(timeLayout), level, quote(node), e.attempt, text)
}

func printable(text string) bool {
	return utf8.ValidString(text) && !strings.ContainsFunc(text, func(r rune) bool { return !strconv.IsPrint(r) })
}

// quote returns text as one key or value of a line.
func quote(text string) string {
	if text == "" || strings.ContainsAny(text, ` "=`) || !printable(text) {
		return strconv.Quote(text)
	}
	return text
}

// appendAttr appends " key=value", or that for each member of a group.
func appendAttr(to []byte, prefix string, a slog.Attr) []byte {
	v := a.Value.Resolve()
	if v.Kind() != slog.KindGroup {
		text := v.String()
		if b, ok := v.Any().([]byte); ok { // as numbers, a secret would not be recognized
			text = string(b)
		}
		return fmt.Appendf(to, " %s=%s", quote(prefix+a.Key), quote(text))
	}
	if a.Key != "" {
		prefix += a.Key + "."
	}
	for _, member := range v.Group() {
		to = appendAttr(to, prefix, member)
	}
	return to
}
