package driver

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/weirstream/weir/connectors/internal/taken"
	"github.com/weirstream/weir/formats/cell"
)

// errReply marks a reply that does not have the documented form. Asking again would not change it.
var errReply = errors.New("the server's reply is not one of a Redis stream")

// An entryID orders the entries of a stream. The zero value is before all of them.
type entryID struct{ ms, seq uint64 }

func parseID(reply any) (entryID, error) {
	text, _ := reply.(string)
	m, s, _ := strings.Cut(text, "-")
	ms, merr := strconv.ParseUint(m, 10, 64)
	seq, serr := strconv.ParseUint(s, 10, 64)
	if merr != nil || serr != nil {
		return entryID{}, fmt.Errorf("%w: %.50v is no entry ID", errReply, reply)
	}
	return entryID{ms, seq}, nil
}

func (id entryID) String() string { return fmt.Sprint(id.ms, "-", id.seq) }

func (id entryID) before(other entryID) bool {
	return id.ms < other.ms || id.ms == other.ms && id.seq < other.seq
}

// An entry is one of a stream.
type entry struct {
	id     entryID
	fields []string // names and values, alternating
}

func parseEntry(reply any) (e entry, err error) {
	pair, _ := reply.([]any)
	if len(pair) != 2 {
		return e, fmt.Errorf("%w: an entry is not an ID with fields", errReply)
	}
	if e.id, err = parseID(pair[0]); err != nil {
		return e, err
	}
	words, ok := pair[1].([]any)
	for _, word := range words {
		text, is := word.(string)
		e.fields, ok = append(e.fields, text), ok && is
	}
	if !ok || len(words)%2 != 0 {
		return e, fmt.Errorf("%w: the fields of entry %s are not names with values", errReply, e.id)
	}
	return e, nil
}

// parseEntries reads the reply to an XREAD of one stream.
func parseEntries(read *command) ([]entry, error) {
	reply, err := read.reply, read.err
	if err != nil || reply == nil {
		return nil, err
	}
	var stream, list []any
	ok := false
	if streams, _ := reply.([]any); len(streams) == 1 {
		stream, _ = streams[0].([]any)
	}
	if len(stream) == 2 {
		list, ok = stream[1].([]any)
	}
	if !ok {
		return nil, fmt.Errorf("%w: XREAD did not return one stream with its entries", errReply)
	}
	entries := make([]entry, len(list))
	for i, one := range list {
		if entries[i], err = parseEntry(one); err != nil {
			return nil, err
		}
	}
	return entries, nil
}

// A streamInfo is what XINFO STREAM says.
type streamInfo struct {
	exists      bool
	length      int64
	added       int64   // entries that the stream ever had; unknown before Redis 7
	first, last entryID // the oldest entry that is left, if any, and the newest that was ever added
	deleted     entryID // the newest entry that XDEL has removed
}

// unknown stands for a number of entries that cannot be known.
const unknown = -1

func parseInfo(describe *command) (info streamInfo, err error) {
	reply, err := describe.reply, describe.err
	if noSuchKey(err) {
		return info, nil
	}
	if err != nil {
		return info, err
	}
	list, _ := reply.([]any)
	said := map[string]any{}
	for i := 0; i+1 < len(list); i += 2 {
		name, _ := list[i].(string)
		said[name] = list[i+1]
	}
	if info.length, info.exists = said["length"].(int64); !info.exists {
		return info, fmt.Errorf("%w: XINFO STREAM did not return a length", errReply)
	}
	if info.last, err = parseID(said["last-generated-id"]); err != nil {
		return info, err
	}
	if info.length > 0 {
		first, err := parseEntry(said["first-entry"])
		if err != nil {
			return info, err
		}
		info.first = first.id
	}
	info.added = unknown
	if added, ok := said["entries-added"].(int64); ok {
		info.added = added
	}
	if id, ok := said["max-deleted-entry-id"]; ok {
		info.deleted, err = parseID(id)
	}
	return info, err
}

// record returns the value of one field of the entry, as it is, or for "" a JSON object of all fields. An entry that
// cannot become a record without a change is returned whole, with the reason.
func (e entry) record(field string) taken.Piece {
	values := make(map[string]string, len(e.fields)/2)
	for i := 0; i < len(e.fields); i += 2 {
		name, value := e.fields[i], e.fields[i+1]
		earlier, twice := values[name]
		switch {
		case field != "" && name != field:
			continue
		case twice && earlier != value:
			return e.refused("the entry has the field %q twice, with different values", name)
		case field == "" && !utf8.ValidString(name):
			return e.refused("the name of field %q: %s", name, cell.NotUTF8([]byte(name)))
		case field == "" && !utf8.ValidString(value):
			return e.refused("field %q: %s", name, cell.NotUTF8([]byte(value)))
		}
		values[name] = value
	}
	if field == "" {
		text, err := json.Marshal(values)
		if err != nil {
			panic(err) // strings by name
		}
		return taken.Piece{Text: text}
	}
	value, ok := values[field]
	if !ok {
		return e.refused("the entry has no field %q", field)
	}
	return taken.Piece{Text: []byte(value)}
}

// refused returns all fields of the entry, in order, with the reason why it is a bad record.
func (e entry) refused(format string, args ...any) taken.Piece {
	text := []byte{'{'}
	for i, word := range e.fields {
		if i > 0 {
			text = append(text, ",:"[i%2])
		}
		quoted, err := json.Marshal(word)
		if err != nil || !utf8.ValidString(word) {
			quoted = strconv.AppendQuote(nil, word) // keeps the bytes, as in \xe9
		}
		text = append(text, quoted...)
	}
	return taken.Piece{Text: append(text, '}'), Fault: fmt.Sprintf(format, args...)}
}
