package outbox

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/stream/spi"
)

// An Epoch has the batches of a checkpoint, for a system that takes them all at once.
type Epoch struct {
	box     *Box
	objects []string
}

// EpochOf returns the batches that handles name.
func EpochOf(ctx context.Context, stores objstore.Openers, who string, env spi.Env, handles []dataflow.CommitHandle) (*Epoch, error) {
	box, err := OpenBox(ctx, stores, env, "")
	if err != nil {
		return nil, fmt.Errorf("%s: %w", who, err)
	}
	batches, err := parseBatches(handles)
	if err != nil {
		return nil, err
	}
	e := &Epoch{box: box}
	for _, h := range batches {
		e.objects = append(e.objects, h.Object)
	}
	return e, nil
}

// Taken reports whether Delete has begun, and so whether the batches were taken before.
func (e *Epoch) Taken(ctx context.Context) (bool, error) {
	if len(e.objects) == 0 {
		return true, nil
	}
	has, err := e.box.Has(ctx, e.objects[0])
	return !has && err == nil, err
}

// Each reads the batches in order.
func (e *Epoch) Each(ctx context.Context, take func(body []byte) error) error {
	for _, object := range e.objects {
		body, err := e.box.Get(ctx, object)
		if errors.Is(err, deltalake.ErrNotFound) {
			return fmt.Errorf("%s is gone, which has rows of the checkpoint: %w", object, spi.ErrStop)
		}
		if err == nil {
			err = take(body)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// refusedEnd ends the name of an object that tells which rows of a checkpoint were refused, behind that of its first batch.
const refusedEnd = ".refused"

// Note writes down which rows the system refuses, before it has the others for good: it is not asked again.
func (e *Epoch) Note(ctx context.Context, no *Refused) error {
	if len(no.rows) == 0 {
		return nil
	}
	all := map[int]string{}
	for i, row := range no.rows {
		all[row] = secret.Redact(no.whys[i].Error())
	}
	text, err := json.Marshal(all)
	if err != nil {
		return err
	}
	return e.box.Put(ctx, e.objects[0]+refusedEnd, text)
}

// Noted returns what Note has written.
func (e *Epoch) Noted(ctx context.Context, no *Refused) error {
	if len(e.objects) == 0 {
		return nil
	}
	text, err := e.box.Get(ctx, e.objects[0]+refusedEnd)
	if errors.Is(err, deltalake.ErrNotFound) {
		return nil
	}
	all := map[int]string{}
	if err == nil {
		err = json.Unmarshal(text, &all)
	}
	for _, row := range slices.Sorted(maps.Keys(all)) {
		no.Add(row, errors.New(all[row]))
	}
	return err
}

// Forget removes what Note has written, when others have the rows.
func (e *Epoch) Forget(ctx context.Context) error {
	if len(e.objects) == 0 {
		return nil
	}
	return e.box.Delete(ctx, e.objects[0]+refusedEnd)
}

// Delete removes the batches, which were taken.
func (e *Epoch) Delete(ctx context.Context) error { return e.box.Remove(ctx, e.objects...) }
