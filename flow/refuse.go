package flow

import (
	"crypto/rand"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/weirstream/weir/connectors/scan"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/record"
	"github.com/weirstream/weir/stream"
)

// A Refusal is a record that a flow refused, as its error output has it.
type Refusal struct {
	Step   string    `json:"step"`
	Reason string    `json:"reason"`
	Record string    `json:"record"` // as the step got it
	Source string    `json:"source"` // "": it is not known, or made of several records
	Split  string    `json:"split"`  // partition of a topic, file, address
	Offset int64     `json:"offset"` // there; of a file the line
	Time   time.Time `json:"time"`   // when it happened; zero: nobody said
	ID     string    `json:"id"`

	// Only the dead letters of Go jobs have these. See stream.DeadLetter.
	Key    *string `json:"key,omitempty"`
	Stack  string  `json:"stack,omitempty"`
	Input  *int64  `json:"input,omitempty"`
	Change string  `json:"change,omitempty"`
}

// PutBack is the reason of the second row that the error output has of a record that was put
// back into the flow.
const PutBack = dataflow.LetterReplayed

// Done is the reason of the second row of a record that waits no more, though it was not put back.
const Done = dataflow.LetterDone

// refusedSchema are the columns of refused records.
var refusedSchema = &column.Schema{Fields: []column.Field{
	column.Col("step", column.Of(column.KindString)), column.Col("reason", column.Of(column.KindString)), column.Col("record", column.Of(column.KindString)),
	column.Col("source", column.Of(column.KindString)), column.Col("split", column.Of(column.KindString)), column.Col("offset", column.Of(column.KindLong)),
	column.Col("time", column.Of(column.KindTimestamp)), column.Col("id", column.Of(column.KindString)),
}}

func (r *Refusal) row() Row {
	b := column.NewBatch(refusedSchema)
	b.Len = 1
	for i, s := range []string{r.Step, r.Reason, r.Record} {
		b.Columns[i].AppendString(readable(s))
	}
	if r.Split == "" {
		b.Columns[3].AppendNull()
		b.Columns[4].AppendNull()
		b.Columns[5].AppendNull()
	} else {
		b.Columns[3].AppendString(r.Source)
		b.Columns[4].AppendString(readable(r.Split))
		b.Columns[5].AppendLong(r.Offset)
	}
	if !r.Time.After(noTime) {
		b.Columns[6].AppendNull()
	} else {
		b.Columns[6].AppendLong(r.Time.UnixMicro())
	}
	b.Columns[7].AppendString(r.ID)
	return Row{Batch: b}
}

// readable returns a text that every sink takes: bytes that are no UTF-8 are written as \xe4. JSON knows no such
// sign, so that a record put back is refused again rather than changed.
func readable(text string) string {
	if utf8.ValidString(text) {
		return text
	}
	var out strings.Builder
	for i, r := range text {
		if _, n := utf8.DecodeRuneInString(text[i:]); r == utf8.RuneError && n == 1 {
			fmt.Fprintf(&out, `\x%02x`, text[i])
		} else {
			out.WriteRune(r)
		}
	}
	return out.String()
}

func newID() string { return strings.ToLower(rand.Text()[:12]) }

// refuse deals with a record that a step cannot use.
func (b *builder) refuse(out stream.Emitter[Row], step, text string, from *record.Origin, err error) error {
	why := plain(err)
	if b.policy == "fail" {
		return fmt.Errorf("%s, in %.500s: errors: drop passes over such records, and errors: {files: {path: ...}} keeps them", why, text)
	}
	if b.policy == "drop" {
		b.dropped.add(1, step, why)
	}
	refusedRows.Emit(out, deadLetter(step, why, text, out.Time(), from))
	return nil
}

// deadLetter returns the row that the error output gets for a record.
func deadLetter(step, why, text string, at time.Time, from *record.Origin) Row {
	r := Refusal{Step: step, Reason: why, Record: text, Time: at, ID: newID()}
	if from != nil {
		r.Source, r.Split, r.Offset = from.Source, from.Split, from.Offset
	}
	return r.row()
}

// atLine is how the files connector begins the reason of a record.
var atLine = regexp.MustCompile(`^line (\d+): `)

// unread stands behind the name of a source in the step of a reading that its server did not answer. The
// record is the address.
const unread = " readings"

// rejects returns the records that a connector refused for a step. source is "" for a sink.
func (b *builder) rejects(all stream.Stream[stream.Rejected], step, source, again string) stream.Stream[Row] {
	return stream.Process(all, step+again+" refused", func(out stream.Emitter[Row], x stream.Rejected) {
		r := Refusal{Step: step, Reason: x.Error, Record: string(x.Value), Time: out.Time(), ID: newID()}
		if source != "" {
			r.Source, r.Split, r.Offset = source, x.Split, x.Offset
			if strings.Contains(x.Source, "://") {
				r.Split = x.Source + scan.TickMark + x.Split
			}
			if len(x.Key) > 0 && string(x.Key) == x.Source {
				r.Step += unread
			}
			if m := atLine.FindStringSubmatch(x.Error); m != nil {
				r.Reason = x.Error[len(m[0]):]
				r.Offset, _ = strconv.ParseInt(m[1], 10, 64) //nolint:errcheck // digits
			}
		}
		if b.policy == "drop" {
			b.dropped.add(1, r.Step, r.Reason)
		}
		out.Emit(r.row())
	})
}
