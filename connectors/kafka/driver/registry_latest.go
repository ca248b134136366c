package driver

import (
	"context"
	"fmt"
	"unsafe"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/formats/avro"
	"github.com/weirstream/weir/formats/transcode"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

// useLatest is the property that makes a sink write its subject's newest schema, and register none.
const useLatest = "use.latest.version"

// adoptLatest makes r write the newest schema of the sink's subject.
func (r *registered) adoptLatest(ctx context.Context, clk clock.Clock, cfg *sinkConfig) error {
	var latest sr.SubjectSchema
	var others []transcode.Reference
	err := r.offer(ctx, clk, cfg, func(ctx context.Context, subject string, _ sr.Schema) (_ sr.SubjectSchema, err error) {
		latest, err = r.client.SchemaByVersion(ctx, subject, -1)
		if err == nil {
			others, err = r.others(ctx, latest.References, map[string]bool{})
		}
		return latest, err
	})
	if err != nil {
		return err
	}
	own := r.definition()
	if own.Type != sr.TypeAvro || latest.Type != sr.TypeAvro {
		return fmt.Errorf("kafka sink: %s needs Avro, but the sink writes %v and subject %q has %v: set it to false: %w",
			useLatest, own.Type, r.subject(cfg), latest.Type, spi.ErrStop)
	}
	_, isGo := r.values.(avroValues)
	fitter, err := avro.NewFitter(own.Schema, definitionOf(latest.Schema.Schema, others), isGo)
	if err != nil {
		return fmt.Errorf("kafka sink: the rows do not fit version %d of subject %q: %w: %w",
			latest.Version, r.subject(cfg), err, spi.ErrStop)
	}
	r.values = fittedValues{r.values, fitter, latest.Schema}
	return nil
}

// fittedValues are written in another schema than their own. They belong to one writer.
type fittedValues struct {
	values
	fitter *avro.Fitter
	schema sr.Schema
}

func (v fittedValues) Name() string          { return v.fitter.Name }
func (v fittedValues) definition() sr.Schema { return v.schema }

// Append implements spi.Codec.
func (v fittedValues) Append(dst []byte, p unsafe.Pointer) ([]byte, error) {
	own, err := v.values.Append(dst, p)
	if err != nil {
		return dst, err
	}
	fitted, err := v.fitter.Fit(own[len(dst):])
	return append(own[:len(dst)], fitted...), err
}
