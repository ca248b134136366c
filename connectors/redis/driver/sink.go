package driver

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/internal/outbox"
	redisdecl "github.com/weirstream/weir/connectors/redis"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/cell"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/stream/spi"
)

const (
	sinkWho = "redis sink"
	batch   = 500 // rows

	mostFields = 3900      // of a stream entry: Lua unpacks fewer than 8,000 values at once
	mostBytes  = 512 << 20 // of a row: the server closes the connection for a longer value
)

// Sink is the spi.SinkDriver of kind "redis". The zero value is ready to use.
type Sink struct {
	Stores objstore.Openers // can hold the outbox, besides local folders
}

func readSink(c dataflow.Connector) (o option.Set, err error) {
	o, err = option.Read(sinkWho, sinkOptions, c.Options, nil)
	switch {
	case err != nil:
		return o, err
	case o.Has("stream") == o.Has("key"):
		return o, fmt.Errorf("%s: rows go to one place: option \"stream\", or \"key\"", sinkWho)
	}
	return o, redisdecl.CheckURL(o.Text("url"))
}

// Check refuses unknown options and wrong types.
func (Sink) Check(c dataflow.Connector, _ map[string]string) error {
	_, err := readSink(c)
	return err
}

// Reach implements spec.Reacher.
func (Sink) Reach(ctx context.Context, env spi.Env) error {
	o, err := readSink(env.Connector)
	if err != nil {
		return err
	}
	c, err := newClient(o.In(env))
	if err != nil {
		return err
	}
	return errors.Join(c.connect(ctx), c.close())
}

// OpenWriter opens the outbox.
func (s Sink) OpenWriter(ctx context.Context, env spi.Env, _ map[int][]byte) (spi.Writer, error) {
	o, err := readSink(env.Connector)
	if err != nil {
		return nil, err
	}
	w, err := outbox.Open(ctx, s.Stores, sinkWho, cmp.Or(o.Text("stream"), o.Text("key")), env, o)
	if err != nil {
		return nil, err
	}
	w.Key = outbox.Columns(o.Text("key"))
	w.Check = func(text []byte) error {
		_, err := parseRow(o, text)
		return err
	}
	return w, nil
}

// OpenCommitter opens what sends batches.
func (s Sink) OpenCommitter(ctx context.Context, env spi.Env) (spi.Committer, error) {
	o, err := readSink(env.Connector)
	if err != nil {
		return nil, err
	}
	c, err := newClient(o.In(env))
	if err != nil {
		return nil, err
	}
	w := &writer{client: c, env: env, mark: marker(o.Text("stream"), string(env.Pipeline)+"/"+string(env.Operator))}
	if err := json.Unmarshal([]byte(cmp.Or(o.Text(spec.DroppedOption), "[]")), &w.dropped); err != nil {
		return nil, fmt.Errorf("%s: %s: %w", sinkWho, spec.DroppedOption, err)
	}
	committer, err := outbox.Send(ctx, s.Stores, sinkWho, env, w.send, c.close)
	if err != nil {
		return nil, err
	}
	committer.MarkTaken = true
	return committer, nil
}

// marker is the key that has the last batch of a sink. A cluster keeps it where the stream is.
func marker(stream, sink string) string {
	tag := stream
	if from := strings.IndexByte(stream, '{'); from >= 0 {
		if end := strings.IndexByte(stream[from+1:], '}'); end > 0 {
			tag = stream[from+1 : from+1+end]
		}
	}
	return "weir:{" + tag + "}:" + sink
}

// A writer sends batches.
type writer struct {
	*client
	env     spi.Env
	mark    string
	dropped []string // the fields that earlier queries wrote
}

// add adds entries to a stream unless the last batch was this one: ARGV has its key, the length of the stream, and of each entry the
// number of words and the words.
const add = `if redis.call('GET', KEYS[2]) == ARGV[1] then return 0 end
local i = 3
while i <= #ARGV do
  local n = tonumber(ARGV[i])
  if ARGV[2] == '' then redis.call('XADD', KEYS[1], '*', unpack(ARGV, i + 1, i + n))
  else redis.call('XADD', KEYS[1], 'MAXLEN', '~', ARGV[2], '*', unpack(ARGV, i + 1, i + n)) end
  i = i + n + 1
end
redis.call('SET', KEYS[2], ARGV[1])
return 1`

func (w *writer) send(ctx context.Context, key string, body []byte) error {
	texts, err := outbox.Rows(body)
	if err != nil {
		return err
	}
	rows, whys := make([]*row, len(texts)), make([]error, len(texts))
	for i, text := range texts {
		if string(text) != outbox.Taken {
			rows[i], whys[i] = parseRow(w.Set, text)
		}
	}
	if w.Has("stream") {
		err = w.addEntries(ctx, key, rows)
	} else {
		err = w.setKeys(ctx, rows, whys)
	}
	if err != nil {
		return err
	}
	return outbox.RefusedOf(w.env, whys).Err()
}

// addEntries adds the rows that are not nil to the stream, unless it already has the batch.
func (w *writer) addEntries(ctx context.Context, key string, rows []*row) error {
	var entries []string
	for _, r := range rows {
		if r != nil {
			entries = append(append(entries, strconv.Itoa(len(r.words))), r.words...)
		}
	}
	if entries == nil {
		return nil
	}
	script := newCommand(3, append([]string{"EVAL", add, "2", w.Text("stream"), w.mark, key, w.Text("max_len")}, entries...)...)
	if err := w.do(ctx, script); err != nil {
		return err
	}
	if wrongType(script.err) {
		return fmt.Errorf("%s is no stream: %w: %w", w.Text("stream"), script.err, spi.ErrStop)
	}
	return script.err
}

// setKeys writes the rows that are not nil to their keys. It sets whys for those whose key holds another type.
func (w *writer) setKeys(ctx context.Context, rows []*row, whys []error) error {
	var commands []*command
	var of []int // rows of the commands
	queue := func(i int, name string, words ...string) {
		if len(words) > 0 {
			commands, of = append(commands, newCommand(1, append([]string{name, rows[i].key}, words...)...)), append(of, i)
		}
	}
	for i, r := range rows {
		switch {
		case r == nil:
		case r.deleted:
			commands, of = append(commands, newCommand(1, "DEL", r.key)), append(of, i)
		case w.Text("type") == "hash":
			queue(i, "HSET", r.words...)
			queue(i, "HDEL", append(r.nulls, w.dropped...)...)
		default:
			queue(i, "SET", string(r.text))
		}
	}
	if err := w.do(ctx, commands...); err != nil {
		return err
	}
	for k, c := range commands {
		if err := c.err; err != nil {
			whys[of[k]] = fmt.Errorf("%s: %w", rows[of[k]].key, err)
		}
	}
	expire := w.Span("expire")
	if expire == 0 {
		return nil
	}
	commands, of = nil, nil // a second round trip, so that the key of a refused row does not expire
	for i, r := range rows {
		if r != nil && whys[i] == nil {
			queue(i, "PEXPIRE", strconv.FormatInt(max(1, expire.Milliseconds()), 10))
		}
	}
	return w.do(ctx, commands...)
}

// A row is one that Redis can store.
type row struct {
	text  []byte   // as JSON
	key   string   // "" for a stream
	words []string // names and values of the columns that are not null
	nulls []string // names of the others

	deleted bool // its key is to be deleted
}

// parseRow returns an error for a row that can never be written with these options.
func parseRow(o option.Set, text []byte) (_ *row, err error) {
	var columns map[string]json.RawMessage
	text, deleted := outbox.CutDelete(text)
	switch {
	case len(text) > mostBytes:
		return nil, fmt.Errorf("it has %d bytes, and Redis takes at most %d MiB", len(text), mostBytes>>20)
	case !utf8.Valid(text):
		return nil, errors.New(cell.NotUTF8(text))
	case json.Unmarshal(text, &columns) != nil:
		return nil, errors.New("it is not a JSON object")
	}
	r := &row{text: text, deleted: deleted}
	for _, name := range slices.Sorted(maps.Keys(columns)) {
		if string(columns[name]) == "null" {
			r.nulls = append(r.nulls, name)
		} else {
			r.words = append(r.words, name, outbox.Member(columns, name))
		}
	}
	switch {
	case !o.Has("stream"):
		if r.key, err = outbox.Fill(o.Text("key"), text); err != nil {
			return nil, err
		}
	case len(r.words) == 0:
		return nil, errors.New("all its columns are null, and an entry has at least one field")
	case len(r.words) > 2*mostFields:
		return nil, fmt.Errorf("it has %d columns, and an entry can have %d", len(r.words)/2, mostFields)
	}
	return r, nil
}
