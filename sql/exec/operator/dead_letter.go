package operator

import (
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/weirstream/weir/connectors/scan"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/udf"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// This file applies the error policy of a job to a record that a step cannot process. Builder.Reject is the central
// function, and the policy (plan.Action) is one of these:
//
//	Fail        the job fails, with a message that shows the record
//	Drop        the record is counted and logged
//	DeadLetter  the record goes to the dead-letter queue, from which it can be replayed
//
// Unless the policy is Fail, a rejected record leaves its operator through a side output, as a row of DeadLetterSchema.
// An operator that calls Reject must therefore declare RejectTags, and pass its output to Rejecting or CollectRejected.
// No record is dropped silently. A FatalError, or a failure of the runtime of user-defined functions, fails the job
// under every policy.

// A DeadLetter is a rejected record, as the dead-letter queue holds it.
//
// Stored: schemas have the name DeadLetter and its exported fields. Never rename them.
type DeadLetter struct {
	Step   string    `json:"step"`
	Reason string    `json:"reason"`
	Record string    `json:"record"` // as the step got it
	Source string    `json:"source"` // empty if unknown, or if the row was made of several records
	Split  string    `json:"split"`  // a partition of a topic, a file or an address
	Offset int64     `json:"offset"` // the offset in the split; for a file, the line number
	Time   time.Time `json:"time"`   // the event time; zero if the record has none
	ID     string    `json:"id"`

	// Only the dead letters of Go jobs have these. See stream.DeadLetter.
	Key    *string `json:"key,omitempty"`
	Stack  string  `json:"stack,omitempty"`
	Input  *int64  `json:"input,omitempty"`
	Change string  `json:"change,omitempty"`
}

// DeadLetterSchema has the columns of a DeadLetter.
var DeadLetterSchema = plan.DeadLetterSchema

// Row returns the dead letter as a row of DeadLetterSchema, without the values of secrets in its reason.
func (r *DeadLetter) Row() Row {
	b := column.NewBatch(DeadLetterSchema)
	b.Len = 1
	for i, s := range []string{r.Step, secret.Redact(r.Reason), r.Record} {
		b.Columns[i].AppendString(escapeInvalidUTF8(s))
	}
	if r.Split == "" {
		b.Columns[3].AppendNull()
		b.Columns[4].AppendNull()
		b.Columns[5].AppendNull()
	} else {
		b.Columns[3].AppendString(r.Source)
		b.Columns[4].AppendString(escapeInvalidUTF8(r.Split))
		b.Columns[5].AppendLong(r.Offset)
	}
	if !r.Time.After(NoTime) {
		b.Columns[6].AppendNull()
	} else {
		b.Columns[6].AppendLong(r.Time.UnixMicro())
	}
	b.Columns[7].AppendString(r.ID)
	return Row{Batch: b}
}

// escapeInvalidUTF8 writes bytes that are not valid UTF-8 as \xe4, so that every sink accepts the text. JSON has no
// such escape, so a replay rejects the record again instead of processing a changed one.
func escapeInvalidUTF8(text string) string {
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

// NewLetterID returns a random id for a dead letter.
func NewLetterID() string { return strings.ToLower(rand.Text()[:12]) }

// rejectedRows is the side output for dead letters.
var rejectedRows = stream.NewTag[Row]("refused")

// RejectTags returns the side outputs that an operator must declare if it may reject rows.
func (b *Builder) RejectTags() []stream.Use {
	if b.Action == plan.Fail {
		return nil
	}
	return []stream.Use{rejectedRows}
}

// Rejecting collects the dead letters of an operator that may reject rows, and returns its other rows.
func (b *Builder) Rejecting(rows Rows) Rows { return CollectRejected(b, rows) }

// CollectRejected is Builder.Rejecting for an operator with results of any type.
func CollectRejected[T any](b *Builder, results stream.Stream[T]) stream.Stream[T] {
	if b.Action != plan.Fail {
		b.Rejected = append(b.Rejected, stream.Side(results, rejectedRows))
	}
	return results
}

// A rejecter is a stream.Emitter of any type.
type rejecter interface {
	stream.Sided
	Count(metric string, n int64)
	Time() time.Time
}

// These hints end the message of a record that has failed its job.
const (
	flowRecordHint = ". To keep such records as dead letters, add `errors: {files: {path: FOLDER}}` to the flow. " +
		"To drop them, add `errors: drop`"
	sqlRecordHint = ". To keep such records as dead letters, add `SET 'errors' = 'files'; " +
		"SET 'errors.path' = 'FOLDER';` to the job. To drop them, add `SET 'errors' = 'drop';`"
)

// A recordError is the error of a record that fails its job.
type recordError struct{ why, record, hint string }

func (e *recordError) Error() string {
	return fmt.Sprintf("%s. The record is %.500s%s", e.why, e.record, e.hint)
}

// Cure returns the hint at the end of the message, so that the subtask can put the record's position before it.
func (e *recordError) Cure() string { return e.hint }

// Reject applies the error policy to a record that a step cannot process. text is the record, and err the cause. If
// Reject returns an error, the caller must return it, which fails the job.
func (b *Builder) Reject(out rejecter, step, text string, from *record.Origin, err error) error {
	// Such a failure is not the fault of the record.
	if udf.IsFailure(err) {
		return err
	}
	why := ErrorReason(err)
	if _, ok := errors.AsType[FatalError](err); ok {
		return &recordError{why: why, record: text}
	}
	switch b.Action {
	case plan.Fail:
		if b.SQL {
			return &recordError{why, text, sqlRecordHint}
		}
		return &recordError{why, text, flowRecordHint}
	case plan.Drop:
		b.dropped.Add(1, step, why)
	}
	out.Count(spi.RejectedRecords, 1)
	rejectedRows.Emit(out, DeadLetterRow(step, b.LetterTags[step], why, text, out.Time(), from))
	return nil
}

// ErrorReason returns the text of an error without internal names, which mean nothing to a user. It also leaves
// out that the job must stop, because a job goes on after a bad record.
func ErrorReason(err error) string {
	text := strings.TrimSuffix(err.Error(), ": "+spi.ErrStop.Error())
	return strings.NewReplacer("deltalake: ", "", "there is no "+record.Rest+".", "there is no ").Replace(text)
}

// RowJSON writes rows as JSON objects. It is safe for concurrent use.
var RowJSON = jsoncodec.ForRows()

// RowText returns a row as a dead letter holds it. That is JSON, unless a string is not UTF-8.
func RowText(r Row) string {
	r = WithoutProvenance(r)
	line, err := RowJSON.Append(nil, spi.Pointer(&r))
	if err != nil {
		return r.String()
	}
	return string(line)
}

// DeadLetterRow returns the row that the error output gets for a record. Its id ends with tag.
func DeadLetterRow(step, tag, why, text string, at time.Time, from *record.Origin) Row {
	r := DeadLetter{Step: step, Reason: why, Record: text, Time: at, ID: NewLetterID() + tag}
	if from != nil {
		r.Source, r.Split, r.Offset = from.Source, from.Split, from.Offset
	}
	return r.Row()
}

// A FatalError fails the job, whatever the error policy is.
type FatalError struct{ Err error }

func (e FatalError) Error() string { return e.Err.Error() }

// Rejected is the name of the operator that gets the dead letters of a job without a dead-letter queue, or of a test.
const Rejected = "refused"

// QueueSink is the name of the sink that writes the dead-letter queue.
const QueueSink = model.QueueSink

// These suffixes follow the name of a source in DeadLetter.Step, if the record is not a row.
const (
	PollSuffix  = " readings" // a poll that the server did not answer; the record is its address
	LinesSuffix = " lines"    // a line that means nothing without the header of its file
)

// CollectRejects adds the operator that turns the records that a connector has rejected into dead letters. source is
// empty for a sink.
func (b *Builder) CollectRejects(all stream.Stream[stream.Rejected], step, source, suffix string) {
	// The operators so far belong to the current node, and the one that is added here handles dead letters.
	b.Claim(Purpose{Node: b.Current})
	defer b.Claim(Purpose{DeadLetters: true})
	letters := stream.Process(all, step+suffix+" refused", func(out stream.Emitter[Row], x stream.Rejected) {
		r := DeadLetter{Step: step, Reason: x.Error, Record: string(x.Value), Time: out.Time()}
		r.ID = NewLetterID() + b.LetterTags[step]
		if source != "" {
			r.locate(source, x)
		}
		if b.Action == plan.Drop {
			b.dropped.Add(1, r.Step, r.Reason)
		}
		out.Emit(r.Row())
	})
	b.Rejected = append(b.Rejected, letters)
}

// locate sets the position at which a source has read the rejected record.
func (r *DeadLetter) locate(source string, x stream.Rejected) {
	r.Source, r.Split, r.Offset = source, x.Split, x.Offset
	if strings.Contains(x.Source, "://") {
		r.Split = x.Source + scan.TickMark + x.Split
	}
	if len(x.Key) > 0 && string(x.Key) == x.Source {
		r.Step += PollSuffix
	}
}

// CountDropped returns the function that logs the rows that a sink has rejected and dropped.
func (b *Builder) CountDropped(step string) func(n int, why error) {
	return func(n int, why error) { b.dropped.Add(n, step, ErrorReason(why)) }
}

// WithoutProvenance returns a row without the columns of plan.Provenance.
func WithoutProvenance(r Row) Row {
	fields := r.Batch.Schema.Fields
	n := len(fields) - 2
	if n >= 0 && fields[n].Name == plan.OriginColumn {
		r.Batch = &column.Batch{Schema: &column.Schema{Fields: fields[:n]}, Len: r.Batch.Len, Columns: r.Batch.Columns[:n]}
	}
	return r
}
