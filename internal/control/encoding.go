package control

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unicode"
)

type envelope struct {
	Type string          `json:"type"`
	Body json.RawMessage `json:"body"`
}

// types are the messages by their names on the wire: commit_failed is CommitFailed.
var types = func() map[string]reflect.Type {
	out := map[string]reflect.Type{}
	for _, m := range []Message{Prepare{}, Deploy{}, Cut{}, Start{}, Trigger{}, Abort{}, Complete{}, Commit{}, Finished{}, Drain{}, Cancel{}, Halt{}, Resume{}, Halted{}, Resumed{},
		Prepared{}, Ready{}, CaughtUp{}, Acked{}, Declined{}, Committed{}, CommitFailed{}, Failed{}, Ended{}, Stopped{}, Running{}, Report{}, RunTask{}, EndTask{}, TaskEnded{},
		Probe{}, Probed{}, FlushLog{}, TakeProfiles{}, Diagnosis{}, Notice{}, TablesChanged{}, Search{}, Query{}} {
		out[Name(m)] = reflect.TypeOf(m)
	}
	return out
}()

// Name returns what a message is called on the wire.
func Name(m Message) string {
	var b strings.Builder
	for i, c := range reflect.TypeOf(m).Name() {
		if unicode.IsUpper(c) && i > 0 {
			b.WriteByte('_')
		}
		b.WriteRune(unicode.ToLower(c))
	}
	return b.String()
}

// Encode returns the bytes of m.
func Encode(m Message) ([]byte, error) {
	body, err := json.Marshal(m)
	if err != nil {
		return nil, fmt.Errorf("control: %s: %w", Name(m), err)
	}
	return slices.Concat([]byte(beforeType+Name(m)+beforeBody), body, []byte("}")), nil
}

// An envelope is written by hand, and read so where it is as written here: package json would go
// through the body twice more, and rows wait for the messages of a handover.
const (
	beforeType = `{"type":"`
	beforeBody = `","body":`
)

// Is reports whether b begins as Encode lets a message begin.
func Is(b []byte) bool { return bytes.HasPrefix(b, []byte(beforeType)) }

// Decode is the inverse of Encode.
func Decode(b []byte) (Message, error) {
	if name, rest, ok := bytes.Cut(b, []byte(beforeBody)); ok && Is(name) {
		if body, ok := bytes.CutSuffix(bytes.TrimSpace(rest), []byte("}")); ok {
			if m, err := (envelope{string(name[len(beforeType):]), body}).open(); err == nil {
				return m, nil
			}
		}
	}
	var e envelope
	if err := json.Unmarshal(b, &e); err != nil {
		return nil, fmt.Errorf("control: message is damaged: %w", err)
	}
	return e.open()
}

func (e envelope) open() (Message, error) {
	t, ok := types[e.Type]
	if !ok {
		return nil, fmt.Errorf("control: unknown message %q: the sender runs another version", e.Type)
	}
	m := reflect.New(t)
	if err := json.Unmarshal(e.Body, m.Interface()); err != nil {
		return nil, fmt.Errorf("control: %s is damaged: %w", e.Type, err)
	}
	return m.Elem().Interface().(Message), nil
}
