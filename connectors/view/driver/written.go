package driver

import (
	"context"
	"errors"
	"fmt"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	stored "github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/stream/spi"
)

// openOwn opens the log of a view that exists and belongs to the sink's job.
func (s Sink) openOwn(ctx context.Context, env spi.Env) (*target, *log, error) {
	t, err := s.open(ctx, env)
	if err != nil {
		return nil, nil, err
	}
	l, err := t.openLog(ctx, t.store)
	if l == nil && err == nil {
		err = errors.New("it does not exist")
	}
	if err == nil {
		err = t.mayReplace(l)
	}
	return t, l, t.explain(err)
}

// Written implements spec.TableWriter.
func (s Sink) Written(ctx context.Context, env spi.Env) (newest, changed dataflow.Epoch, err error) {
	t, l, err := s.openOwn(ctx, env)
	if err != nil || l.record.Job != t.job() {
		return 0, 0, err
	}
	r := l.record
	if r.Changed == 0 && r.Replaced != nil { // a rebuild without rows has no stamp, but has replaced the old rows
		r.Changed = r.Epoch
	}
	// A stamp is never lower than its epoch.
	return dataflow.Epoch(r.Epoch), dataflow.Epoch(min(r.Changed, r.Epoch)), nil
}

// Origins implements spec.TableWriter. Only its job writes a view, but that may have had another query.
func (s Sink) Origins(ctx context.Context, env spi.Env, _ dataflow.Epoch) (o spec.Origins, err error) {
	t, l, err := s.openOwn(ctx, env)
	if err != nil {
		return o, err
	}
	info, _ := stored.Describe(l.snap.Protocol(), l.snap.Metadata())
	if info.Fingerprint != t.Fingerprint {
		o.Foreign = fmt.Sprintf("%s has the rows of another query than the store has", t.name())
	}
	return o, nil
}
