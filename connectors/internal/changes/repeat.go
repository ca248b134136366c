package changes

import (
	"context"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// repeat reads all rows again after each interval. The position is the start of the last complete run, so a restored
// job neither repeats that run nor starts the next one early.
func (r *Reader) repeat(ctx context.Context) error {
	for {
		if r.At.Ran != nil {
			r.Dry()
			if wait := time.UnixMicro(*r.At.Ran).Add(r.Repeat).Sub(r.Clock.Now()); wait > 0 {
				if err := clock.Sleep(ctx, r.Clock, wait); err != nil {
					return err
				}
			}
		}
		var began int64
		if err := r.again(ctx, func(ctx context.Context) error {
			began = r.Clock.Now().UnixMicro()
			return r.readAll(ctx)
		}); err != nil {
			return err
		}
		r.At.Ran, r.torn = &began, false
		if err := r.Put(Piece{Next: r.At}); err != nil {
			return err
		}
	}
}
