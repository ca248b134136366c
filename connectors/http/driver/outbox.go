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
	"github.com/weirstream/weir/stream/spi"
)

const sinkWho = "http sink"

// Sink is the spi.SinkDriver of kind "http". The zero value is ready to use.
type Sink struct{}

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

// Check refuses unknown options and wrong types.
func (Sink) Check(c dataflow.Connector, _ map[string]string) error {
	_, err := readSink(sinkWho, c, sinkOptions)
	return err
}

// OpenWriter opens the outbox.
func (Sink) OpenWriter(ctx context.Context, env spi.Env, _ map[int][]byte) (spi.Writer, error) {
	o, err := readSink(sinkWho, env.Connector, sinkOptions)
	if err != nil {
		return nil, err
	}
	return outbox.Open(ctx, sinkWho, o.Text("url"), env, o)
}

// OpenCommitter opens what sends batches.
func (Sink) OpenCommitter(ctx context.Context, env spi.Env) (spi.Committer, error) {
	o, err := readSink(sinkWho, env.Connector, sinkOptions)
	if err != nil {
		return nil, err
	}
	p := newPoster(env, o)
	return outbox.Send(ctx, sinkWho, env, p.postOrDrop, p.close)
}

// postOrDrop posts a batch, and drops it if the server rejects its content and the sink drops bad records. Other
// rejections, such as of the credentials, would drop every row, so they still stop the job.
func (p *poster) postOrDrop(ctx context.Context, key string, body []byte) error {
	err := p.post(ctx, key, body)
	no, ok := errors.AsType[*refused](err)
	content := []int{http.StatusBadRequest, http.StatusConflict, http.StatusRequestEntityTooLarge, http.StatusUnprocessableEntity}
	drops := p.Switch(spec.DropRejectedOption) || p.env.Connector.Options[spi.BadRecordsOption] == string(spi.BadDrop)
	if !ok || !drops || !slices.Contains(content, no.status) {
		return err
	}
	rows, err := outbox.Rows(body)
	if err == nil {
		p.env.Drop(len(rows), no)
	}
	return err
}
