package driver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/internal/outbox"
	"github.com/weirstream/weir/connectors/webrequest"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/stream/spi"
)

const (
	bulkWho   = "opensearch sink"
	bulkBatch = 500     // rows
	bulkBytes = 5 << 20 // of a request with several rows; a server may close the connection instead of answering 413
)

// Bulk is the spi.SinkDriver of kind "http-bulk". The zero value is ready to use.
type Bulk struct {
	Stores objstore.Openers // can hold the outbox, besides local folders
}

func readBulk(c dataflow.Connector) (option.Set, error) {
	o, err := readSink(bulkWho, c, bulkOptions)
	if err == nil && o.Has("version") && !o.Has("id") {
		err = fmt.Errorf("%s: option \"version\" compares rows that have the same id: give option \"id\", too", bulkWho)
	}
	return o, err
}

// Check refuses unknown options and wrong types.
func (Bulk) Check(c dataflow.Connector, _ map[string]string) error {
	_, err := readBulk(c)
	return err
}

// Reach implements spec.Reacher. Any response will do, because the user may have no right but to write.
func (Bulk) Reach(ctx context.Context, env spi.Env) error {
	o, err := readBulk(env.Connector)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodHead, o.Text("url"), nil)
	if err != nil {
		return err
	}
	p := newPoster(env, o)
	res, err := p.client.Do(req)
	if err == nil {
		err = res.Body.Close()
	}
	return errors.Join(err, p.close())
}

// OpenWriter opens the outbox.
func (s Bulk) OpenWriter(ctx context.Context, env spi.Env, _ map[int][]byte) (spi.Writer, error) {
	o, err := readBulk(env.Connector)
	if err != nil {
		return nil, err
	}
	w, err := outbox.Open(ctx, s.Stores, bulkWho, o.Text("index"), env, o)
	if err != nil {
		return nil, err
	}
	w.Key = o.List("id")
	return w, nil
}

// OpenCommitter opens what sends batches.
func (s Bulk) OpenCommitter(ctx context.Context, env spi.Env) (spi.Committer, error) {
	o, err := readBulk(env.Connector)
	if err != nil {
		return nil, err
	}
	p := newPoster(env, o)
	return outbox.Send(ctx, s.Stores, bulkWho, env, p.bulk, p.close)
}

// An action is the part of a bulk request that writes one row.
type action struct {
	row  int // in the batch
	text []byte
}

// bulk sends a batch to the index and reads what became of each row.
func (p *poster) bulk(ctx context.Context, key string, body []byte) error {
	rows, err := outbox.Rows(body)
	if err != nil {
		return err
	}
	rejected := make([]error, len(rows))
	var actions []action
	for i, row := range rows {
		object, deleted := outbox.CutDelete(row)
		switch head, err := p.head(key, i, object, deleted); {
		case err != nil:
			rejected[i] = err
		case deleted && p.Has("id"):
			actions = append(actions, action{i, append(head, '\n')})
		default:
			actions = append(actions, action{i, slices.Concat(head, []byte("\n"), row, []byte("\n"))})
		}
	}
	if err := p.index(ctx, key, actions, rejected); err != nil {
		return err
	}
	no := outbox.NewRefused(p.env)
	for i, why := range rejected {
		if why != nil {
			no.Add(i, why)
		}
	}
	return no.Err()
}

// index sends actions in order, in as many requests as their size requires. It records in rejected why the server
// will never take a row. After an error the whole batch is sent again, which changes none of the rows that were taken.
func (p *poster) index(ctx context.Context, key string, actions []action, rejected []error) error {
	if len(actions) == 0 {
		return nil
	}
	var text []byte
	for _, a := range actions {
		text = append(text, a.text...)
	}
	if len(text) <= bulkBytes || len(actions) == 1 {
		said, err := p.exchange(ctx, strings.TrimSuffix(p.Text("url"), "/")+"/_bulk", "application/x-ndjson", key, text)
		no, ok := errors.AsType[*refused](err)
		switch {
		case err == nil:
			return p.results(said, actions, rejected)
		case !ok:
			return err
		case no.status != http.StatusRequestEntityTooLarge:
			return requestError(no, err)
		case len(actions) == 1:
			rejected[actions[0].row] = fmt.Errorf("the row alone, with %d bytes, exceeds the server's limit for a request: %w", len(text), no)
			return nil
		}
	}
	half := len(actions) / 2
	if err := p.index(ctx, key+"-a", actions[:half], rejected); err != nil {
		return err
	}
	err := p.index(ctx, key+"-b", actions[half:], rejected)
	if errors.Is(err, spi.ErrNotSent) { // the first half was sent, so the batch must not go to a failover sink
		return errors.New(err.Error())
	}
	return err
}

// An indexError is the server's reason for rejecting a request or a row.
type indexError struct{ Type, Reason string }

func (e indexError) Error() string { return e.Type + ": " + e.Reason }

// blocked reports whether the index takes no writes for now, whatever the row.
func (e indexError) blocked() bool {
	return e.Type == "cluster_block_exception" || e.Type == "index_closed_exception" || e.Type == "index_create_block_exception"
}

// requestError returns err, which is permanent, unless the server rejected the request because of a write block.
func requestError(no *refused, err error) error {
	var answer struct{ Error indexError }
	if json.Unmarshal(no.body, &answer) == nil && answer.Error.blocked() {
		return fmt.Errorf("it takes no rows now: %w", answer.Error)
	}
	return err
}

// results reads the outcome of each action from a bulk response.
func (p *poster) results(said []byte, actions []action, rejected []error) error {
	var answer struct {
		Items []map[string]struct {
			Status int
			Error  indexError
		}
	}
	incomplete := fmt.Errorf("the answer does not tell of each row: %.200q", said)
	if err := json.Unmarshal(said, &answer); err != nil || len(answer.Items) != len(actions) {
		return incomplete
	}
	for k, item := range answer.Items {
		if len(item) != 1 {
			return incomplete
		}
		for op, x := range item {
			switch {
			case x.Status/100 == 2, x.Status == http.StatusConflict && (op == "create" || p.Has("version")): // it is there, or a newer one
			case x.Status == http.StatusNotFound && op == "delete": // it is gone already
			case webrequest.Transient(x.Status), x.Error.blocked():
				return fmt.Errorf("it does not take all rows now: %w", x.Error)
			case x.Status/100 == 4:
				rejected[actions[k].row] = x.Error
			default:
				return incomplete
			}
		}
	}
	return nil
}

// head is the line before a row.
func (p *poster) head(key string, i int, text json.RawMessage, deleted bool) ([]byte, error) {
	type line struct {
		Index   string `json:"_index"`
		ID      string `json:"_id"`
		Version int64  `json:"version,omitempty"`
		Type    string `json:"version_type,omitempty"`
	}
	l := line{Index: p.Text("index"), ID: fmt.Sprint(key, "-", i)}
	if !p.Has("id") {
		return json.Marshal(map[string]line{"create": l})
	}
	var row map[string]json.RawMessage
	if err := json.Unmarshal(text, &row); err != nil {
		return nil, err
	}
	parts := p.List("id")
	for k, name := range parts {
		parts[k] = outbox.Member(row, name)
		if parts[k] == "" || parts[k] == "null" {
			return nil, fmt.Errorf("it has no %s, which is its id", name)
		}
	}
	l.ID = strings.Join(parts, p.Text("id_separator"))
	op, name := "index", p.Text("version")
	if deleted {
		op = "delete"
	}
	if said := outbox.Member(row, name); name != "" && (said != "" || !deleted) { // a delete may have only its key
		var err error
		if l.Version, err = strconv.ParseInt(said, 10, 64); err != nil {
			at, terr := time.Parse(time.RFC3339Nano, said)
			l.Version, err = at.UnixMicro(), terr
		}
		if err != nil || l.Version <= 0 {
			return nil, fmt.Errorf("its %s is %q: want a whole number above 0, or a time", name, said)
		}
		l.Type = "external_gte"
	}
	return json.Marshal(map[string]line{op: l})
}
