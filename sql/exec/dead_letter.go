package exec

import (
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/udf"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// A DeadLetter is a rejected record, as the dead-letter queue holds it.
type DeadLetter struct {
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

// DeadLetterSchema has the columns of a DeadLetter.
var DeadLetterSchema = plan.DeadLetterSchema

func (r *DeadLetter) row() Row {
	b := column.NewBatch(DeadLetterSchema)
	b.Len = 1
	for i, s := range []string{r.Step, secret.Redact(r.Reason), r.Record} {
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
		_, n := utf8.DecodeRuneInString(text[i:])
		if r == utf8.RuneError && n == 1 {
			fmt.Fprintf(&out, `\x%02x`, text[i])
		} else {
			out.WriteRune(r)
		}
	}
	return out.String()
}

func newID() string { return strings.ToLower(rand.Text()[:12]) }

var rejectedRows = stream.NewTag[Row]("refused")

// uses returns the tags of an operator that may reject rows.
func (b *opBuilder) uses() []stream.Use {
	if b.action == plan.Fail {
		return nil
	}
	return []stream.Use{rejectedRows}
}

// rejecting collects the dead letters of an operator that may reject rows, and returns its other rows.
func (b *opBuilder) rejecting(rows Rows) Rows { return collectRejected(b, rows) }

// collectRejected is the method rejecting for an operator with results of any type.
func collectRejected[T any](b *opBuilder, results stream.Stream[T]) stream.Stream[T] {
	if b.action != plan.Fail {
		b.rejected = append(b.rejected, stream.Side(results, rejectedRows))
	}
	return results
}

// A rejecter is a stream.Emitter of any type.
type rejecter interface {
	stream.Sided
	Count(metric string, n int64)
	Time() time.Time
}

// The cures for a bad record follow another sentence.
const (
	flowRecordCure = ". To keep such records as dead letters, add `errors: {files: {path: FOLDER}}` to the flow. " +
		"To drop them, add `errors: drop`"
	sqlRecordCure = ". To keep such records as dead letters, add `SET 'errors' = 'files'; SET 'errors.path' = 'FOLDER';` " +
		"to the job. To drop them, add `SET 'errors' = 'drop';`"
)

// A recordError is a record that fails its job.
type recordError struct{ why, record, cure string }

func (e *recordError) Error() string {
	return fmt.Sprintf("%s. The record is %.500s%s", e.why, e.record, e.cure)
}

// Cure returns the end of the message. The subtask puts the record's position before it.
func (e *recordError) Cure() string { return e.cure }

// reject applies the error policy to a record that a step cannot process. An error fails the job.
func (b *opBuilder) reject(out rejecter, step, text string, from *record.Origin, err error) error {
	if udf.IsFailure(err) {
		return err
	}
	why := reason(err)
	if _, ok := errors.AsType[fatal](err); ok {
		return &recordError{why: why, record: text}
	}
	switch b.action {
	case plan.Fail:
		if b.sql {
			return &recordError{why, text, sqlRecordCure}
		}
		return &recordError{why, text, flowRecordCure}
	case plan.Drop:
		b.dropped.add(1, step, why)
	}
	out.Count(spi.RejectedRecords, 1)
	rejectedRows.Emit(out, deadLetter(step, b.LetterTags[step], why, text, out.Time(), from))
	return nil
}

// reason returns the text of an error without the names that mean nothing to a user.
func reason(err error) string {
	return strings.NewReplacer("deltalake: ", "", "there is no "+record.Rest+".", "there is no ").Replace(err.Error())
}

// rowJSON writes rows as JSON objects. It is safe for concurrent use.
var rowJSON = jsoncodec.ForRows()

// text returns a row as a dead letter holds it.
func text(r Row) string {
	r = withoutProvenance(r)
	line, err := rowJSON.Append(nil, spi.Pointer(&r))
	if err != nil {
		return r.String()
	}
	return string(line)
}

// RowText returns a row as a dead letter holds it. That is JSON, unless a string is not UTF-8.
func RowText(r Row) string { return text(r) }

// deadLetter returns the row that the error output gets for a record. Its id ends with tag.
func deadLetter(step, tag, why, text string, at time.Time, from *record.Origin) Row {
	r := DeadLetter{Step: step, Reason: why, Record: text, Time: at, ID: newID() + tag}
	if from != nil {
		r.Source, r.Split, r.Offset = from.Source, from.Split, from.Offset
	}
	return r.row()
}
