package driver

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/internal/outbox"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/stream/spi"
)

const sinkWho = "http sink"

// Sink is the spi.SinkDriver of kind "http". The zero value is ready to use.
type Sink struct {
	Stores objstore.Openers // can hold the outbox, besides local folders
}

// readSink reads the options of a sink that posts.
func readSink(who string, c dataflow.Connector, known []spec.Option) (option.Set, error) {
	o, err := option.Read(who, known, c.Options, named)
	if err != nil {
		return o, err
	}
	if u, err := url.Parse(o.Text("url")); err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return o, fmt.Errorf("%s: option \"url\" is %q: want an address such as https://shop.example.com/orders", who, o.Text("url"))
	}
	return o, nil
}

// readHTTPSink reads the options of Sink. The form is nil if it sends whole batches.
func readHTTPSink(c dataflow.Connector) (option.Set, *rowForm, error) {
	o, err := readSink(sinkWho, c, sinkOptions)
	if err == nil && o.Has("token_url") {
		err = checkLogin(sinkWho, o)
	}
	if err != nil {
		return o, nil, err
	}
	form, err := readRowForm(o)
	if err != nil {
		return o, nil, fmt.Errorf("%s: %w", sinkWho, err)
	}
	return o, form, nil
}

// Check refuses unknown options and wrong types.
func (Sink) Check(c dataflow.Connector, _ map[string]string) error {
	_, _, err := readHTTPSink(c)
	return err
}

// OpenWriter opens the outbox.
func (s Sink) OpenWriter(ctx context.Context, env spi.Env, _ map[int][]byte) (spi.Writer, error) {
	o, form, err := readHTTPSink(env.Connector)
	if err != nil {
		return nil, err
	}
	w, err := outbox.Open(ctx, s.Stores, sinkWho, o.Text("url"), env, o)
	if err == nil && form != nil {
		w.Check = form.check
	}
	return w, err
}

// OpenCommitter opens what sends batches.
func (s Sink) OpenCommitter(ctx context.Context, env spi.Env) (spi.Committer, error) {
	o, form, err := readHTTPSink(env.Connector)
	if err != nil {
		return nil, err
	}
	p := newPoster(env, o)
	if form == nil {
		return outbox.Send(ctx, s.Stores, sinkWho, env, p.postOrDrop, p.close)
	}
	c, err := outbox.Send(ctx, s.Stores, sinkWho, env, (&rowSender{poster: p, form: form}).send, p.close)
	if err == nil {
		c.MarkTaken = true
	}
	return c, err
}

func (r *refused) BlamesContent() bool {
	return slices.Contains([]int{http.StatusBadRequest, http.StatusConflict, http.StatusRequestEntityTooLarge, http.StatusUnprocessableEntity}, r.status)
}

func (p *poster) drops() bool {
	return p.Switch(spec.DropRejectedOption) || p.env.Connector.Options[spi.BadRecordsOption] == string(spi.BadDrop)
}

// postOrDrop posts a batch, and drops it if the server rejects its content and the sink drops bad records. Other
// rejections, such as of the credentials, would drop every row, so they still stop the job.
func (p *poster) postOrDrop(ctx context.Context, key string, body []byte) error {
	err := p.post(ctx, key, body)
	no, ok := errors.AsType[*refused](err)
	if !ok || !p.drops() || !no.BlamesContent() {
		return err
	}
	rows, err := outbox.Rows(body)
	if err == nil {
		p.env.Drop(len(rows), no)
	}
	return err
}
