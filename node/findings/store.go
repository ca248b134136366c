package findings

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/url"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/objstore"
)

// This file keeps the watches of each job in one object of the checkpoint store. An object is written soon after a
// signal has begun or ended, and otherwise only if the job has had rows. So an idle job causes no requests.

const (
	// The folder has the version of the format, so that two versions of Weir never replace each other's objects.
	folder, suffix = "health/v1/", ".json.gz"
	saveEvery      = 10 * time.Minute
	maxObjectBytes = 256 << 20 // unpacked
)

func keyOf(job string) string { return folder + url.PathEscape(job) + suffix }

// Save reads what earlier leaders have stored unless it has done so, and writes what is due. After a failure, the next
// call does what is left.
func (s *Service) Save(ctx context.Context) error { return s.save(ctx, saveEvery) }

// Flush is Save that also writes the newest counts.
func (s *Service) Flush(ctx context.Context) error { return s.save(ctx, 0) }

func (s *Service) save(ctx context.Context, every time.Duration) error {
	s.storing.Lock()
	defer s.storing.Unlock()
	if err := s.load(ctx); err != nil {
		return err
	}
	for {
		key, text, undo := s.nextWrite(every)
		if key == "" {
			return nil
		}
		err := s.opts.Leads()
		if err == nil && text == nil {
			err = s.opts.Objects.Delete(ctx, key)
		} else if err == nil {
			err = objstore.PutBytes(ctx, s.opts.Objects, key, pack(text))
		}
		if err != nil {
			s.mu.Lock()
			defer s.mu.Unlock()
			undo()
			return err
		}
	}
}

// nextWrite returns an object to write, or without a text one to delete. The key is empty if there is none. undo makes
// the object due again.
func (s *Service) nextWrite(every time.Duration) (key string, text []byte, undo func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.removed) > 0 {
		name := s.removed[0]
		s.removed = s.removed[1:]
		return keyOf(name), nil, func() { s.removed = append(s.removed, name) }
	}
	now := s.opts.Clock.Now()
	for name, j := range s.jobs {
		open, before := j.open(), *j
		if open == j.openKept && (!j.changed || now.Sub(j.saved) < every) {
			continue
		}
		text, err := json.Marshal(j)
		j.changed, j.saved, j.openKept = false, now, open
		if err != nil {
			s.opts.Log.Error("the baselines of a job cannot be stored", "pipeline", name, "err", err)
			continue
		}
		return keyOf(name), text, func() { j.changed, j.saved, j.openKept = true, before.saved, before.openKept }
	}
	return "", nil, nil
}

func pack(text []byte) []byte {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, _ = w.Write(text) // a buffer takes everything
	_ = w.Close()
	return packed.Bytes()
}

func (s *Service) load(ctx context.Context) error {
	s.mu.Lock()
	loaded := s.jobs != nil
	s.mu.Unlock()
	if loaded {
		return nil
	}
	jobs, now := map[string]*job{}, s.opts.Clock.Now()
	for info, err := range objstore.All(ctx, s.opts.Objects, folder, "") {
		if err != nil {
			return err
		}
		packed, err := objstore.ReadAll(ctx, s.opts.Objects, info.Key)
		if err != nil && !errors.Is(err, objstore.ErrNotFound) {
			return err
		}
		name, _ := url.PathUnescape(strings.TrimSuffix(strings.TrimPrefix(info.Key, folder), suffix))
		j, err := unpack(packed)
		if err != nil || keyOf(name) != info.Key {
			s.opts.Log.Warn("an object with baselines is damaged, so its job learns them again", "key", info.Key, "err", err)
			continue
		}
		j.pass(now, false) // nobody knows what happened since it was written
		j.saved, j.openKept, jobs[name] = now, j.open(), j
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.jobs = jobs
	return nil
}

func unpack(packed []byte) (*job, error) {
	r, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return nil, err
	}
	text, err := io.ReadAll(io.LimitReader(r, maxObjectBytes))
	j := new(job)
	if err == nil {
		err = json.Unmarshal(text, j)
	}
	if err == nil && j.Watches == nil {
		err = errors.New("it has no watches")
	}
	return j, err
}
