package trends

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/objstore"
)

const (
	folder = "trends/"
	// keyFormat has the version, so that two versions of Weir never replace each other's objects.
	keyFormat = "v1-%ds-%d.gz"

	expireEvery    = 600            // seconds
	abandonedAfter = 27 * time.Hour // since it was written, an object has no point of the last day, whoever wrote it
	maxObjectBytes = 16 << 20       // unpacked; maxPipelines take 5 MiB
)

func keyOf(cluster string, s span) string {
	return folder + cluster + "/" + fmt.Sprintf(keyFormat, resolutions[s.resolution].step, s.start)
}

// spanOf is the inverse of keyOf.
func spanOf(cluster, key string) (s span, ok bool) {
	var step int64
	_, err := fmt.Sscanf(strings.TrimPrefix(key, folder+cluster+"/"), keyFormat, &step, &s.start)
	s.resolution = slices.IndexFunc(resolutions[:], func(r resolution) bool { return r.step == step })
	return s, err == nil && s.resolution >= 0 && key == keyOf(cluster, s)
}

// Save reads the points of earlier leaders unless it has done so, writes the new ones, and deletes old objects. After a
// failure, the next call does what is left. While all jobs are idle, their points wait until their span is over.
func (r *Recorder) Save(ctx context.Context) error { return r.save(ctx, false) }

// Flush is Save that also writes the newest points of idle jobs.
func (r *Recorder) Flush(ctx context.Context) error { return r.save(ctx, true) }

func (r *Recorder) save(ctx context.Context, flush bool) error {
	r.storing.Lock()
	defer r.storing.Unlock()
	cluster := r.opts.Cluster()
	if cluster == "" {
		return nil
	}
	if r.loaded != cluster { // before that, a write would replace their points
		if err := r.load(ctx, cluster); err != nil {
			return err
		}
		r.loaded = cluster
	}
	now := r.opts.Clock.Now()
	for _, s := range r.due(now.Unix(), flush) {
		if err := r.write(ctx, cluster, s); err != nil {
			return err
		}
	}
	if now.Unix()-r.expired < expireEvery {
		return nil
	}
	err := r.expire(ctx, cluster, now)
	if err == nil {
		r.expired = now.Unix()
	}
	return err
}

// due returns the spans to write. A coarse one waits until it is over, because the fine ones have its points until then.
func (r *Recorder) due(now int64, flush bool) []span {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.trim(now)
	return slices.DeleteFunc(slices.Collect(maps.Keys(r.unsaved)), func(s span) bool {
		urgent := r.unsaved[s] || flush && s.resolution == fine
		return !urgent && now < s.start+resolutions[s.resolution].span
	})
}

func (r *Recorder) write(ctx context.Context, cluster string, s span) error {
	if err := r.opts.Leads(); err != nil {
		return err
	}
	r.mu.Lock()
	plain := encode(r.pipelines, s)
	delete(r.unsaved, s)
	r.mu.Unlock()
	var packed bytes.Buffer
	w, _ := gzip.NewWriterLevel(&packed, gzip.BestSpeed) // the level is valid
	_, err := w.Write(plain)
	if err = errors.Join(err, w.Close()); err == nil {
		err = objstore.PutBytes(ctx, r.opts.Objects, keyOf(cluster, s), packed.Bytes())
	}
	if err != nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.unsaved[s] = true
	}
	return err
}

func (r *Recorder) load(ctx context.Context, cluster string) error {
	for info, err := range objstore.All(ctx, r.opts.Objects, folder+cluster+"/", "") {
		if err != nil {
			return err
		}
		s, ok := spanOf(cluster, info.Key)
		if !ok {
			continue
		}
		packed, err := objstore.ReadAll(ctx, r.opts.Objects, info.Key)
		if err != nil && !errors.Is(err, objstore.ErrNotFound) {
			return err
		}
		stored, err := decode(packed, s)
		if err != nil {
			r.opts.Log.Warn("an object with trends is damaged, so the charts of jobs lack its time", "key", info.Key, "err", err)
		}
		r.merge(s, stored)
	}
	return nil
}

// merge adds stored points, except where the Recorder has its own. Keys are listed with the fine ones first.
func (r *Recorder) merge(s span, stored map[dataflow.Pipeline]series) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for name, points := range stored {
		for _, p := range points {
			if own := r.pipelines[name]; own != nil {
				if _, has := own[s.resolution].search(p.At); has {
					continue
				}
			}
			if r.put(name, s.resolution, p); s.resolution == fine {
				r.summarize(name, p.At)
			}
		}
	}
}

// expire deletes the cluster's objects that are too old, and those that other clusters and versions have left. The
// coarse spans of old fine ones have been written by now.
func (r *Recorder) expire(ctx context.Context, cluster string, now time.Time) error {
	for info, err := range objstore.All(ctx, r.opts.Objects, folder, "") {
		if err != nil {
			return err
		}
		s, own := spanOf(cluster, info.Key)
		if own && s.start < resolutions[s.resolution].oldest(now.Unix()) || !own && now.Sub(info.ModTime) > abandonedAfter {
			if err := r.opts.Objects.Delete(ctx, info.Key); err != nil {
				return err
			}
		}
	}
	return nil
}

// encode returns the points of a span, before they are compressed.
func encode(pipelines map[dataflow.Pipeline]*pipeline, s span) (b []byte) {
	res := resolutions[s.resolution]
	for _, name := range slices.Sorted(maps.Keys(pipelines)) {
		points := pipelines[name][s.resolution].within(s.start, res.span)
		if len(points) == 0 {
			continue
		}
		b = append(binary.AppendUvarint(b, uint64(len(name))), name...)
		b = append(b, byte(len(points)))
		for _, p := range points {
			b = append(b, byte((p.At-s.start)/res.step))
		}
		for figure := range figures {
			for _, p := range points {
				b = binary.LittleEndian.AppendUint32(b, math.Float32bits(p.Figures[figure]))
			}
		}
	}
	return b
}

var errDamaged = errors.New("it ends early, or has a time or a figure that cannot be")

func decode(packed []byte, s span) (map[dataflow.Pipeline]series, error) {
	r, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return nil, err
	}
	b, err := io.ReadAll(io.LimitReader(r, maxObjectBytes))
	if err != nil {
		return nil, err
	}
	res, all := resolutions[s.resolution], map[dataflow.Pipeline]series{}
	for len(b) > 0 {
		length, n := binary.Uvarint(b)
		if n <= 0 || length >= uint64(len(b)-n) {
			return nil, errDamaged
		}
		b = b[n:]
		name, points := dataflow.Pipeline(b[:length]), make(series, b[length])
		if b = b[length+1:]; len(b) < len(points)*(1+4*figures) {
			return nil, errDamaged
		}
		for i := range points {
			p := &points[i]
			if p.At = s.start + int64(b[i])*res.step; p.At >= s.start+res.span {
				return nil, errDamaged
			}
			for figure := range figures {
				p.Figures[figure] = math.Float32frombits(binary.LittleEndian.Uint32(b[len(points)+4*(figure*len(points)+i):]))
				if math.IsInf(float64(p.Figures[figure]), 0) {
					return nil, errDamaged
				}
			}
		}
		all[name], b = points, b[len(points)*(1+4*figures):]
	}
	return all, nil
}
