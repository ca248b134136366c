package outbox

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"

	"github.com/google/uuid"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/jobmem"
	"github.com/weirstream/weir/stream/spi"
)

// parallelUploads is how many objects of a subtask are encoded and uploaded at a time.
const parallelUploads = 4

// Staging describes the objects of a sink and bounds them.
type Staging struct {
	Who       string // begins error messages
	Extension string // of the objects' names, with the dot
	Pending   int    // objects of a subtask that may be in memory before Ready returns false
	Quota     int64  // bytes of all subtasks that may wait for their commit; 0 means no limit

	Memory *jobmem.Operator // counts the objects that are not uploaded; may be nil
}

// A Stager uploads the objects of one subtask in the background. A sink's writer embeds it, and adds the encoding.
// Its methods are called in the subtask's turn.
//
// Invariants:
//   - An epoch is prepared only when its objects and those of all earlier epochs are durable. Answers come in order.
//   - After one failed upload, every later epoch fails. The job then restarts from its checkpoint.
//   - The quota applies only while a complete checkpoint waits for its commit, because that wait ends without another
//     row. Any other checkpoint needs its barrier, which comes after the rows.
type Stager struct {
	box      *Box
	env      spi.Env
	cfg      Staging
	ctx      context.Context // ends with Close
	cancel   context.CancelFunc
	wg       sync.WaitGroup
	slots    chan struct{} // has an element for each running upload
	answered chan struct{} // is closed when the newest Seal was answered

	open     *stage   // the objects since the last barrier
	prepared []*stage // not finished, oldest first
	complete dataflow.Epoch

	mu      sync.Mutex // guards the rest, and the bytes of each stage
	bytes   int64      // of open and prepared
	pending int        // objects that are not uploaded
	waiting bool       // the last call of Ready returned false
	failure error

	pendingBytes int64
	memory       *jobmem.Reservation // of pendingBytes
}

// A stage has the objects of one epoch.
type stage struct {
	epoch   dataflow.Epoch
	handles []*Handle
	bytes   int64
	uploads sync.WaitGroup
}

// NewStager returns the stager of the subtask that env describes.
func NewStager(box *Box, env spi.Env, cfg Staging) *Stager {
	s := &Stager{box: box, env: env, cfg: cfg, slots: make(chan struct{}, parallelUploads), answered: make(chan struct{}), open: new(stage)}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.memory = cfg.Memory.Spillable()
	close(s.answered)
	return s
}

// Clean deletes the objects that earlier attempts abandoned, except for those in keep. It must run after the restored
// checkpoint was committed and before the first Add. The subtasks divide the objects among themselves by the number
// that begins the name, so that none deletes what another has just staged. Names without a number go to subtask 0.
func (s *Stager) Clean(ctx context.Context, keep map[string]bool) error {
	for o, err := range s.box.List(ctx, s.box.Folder, "") {
		if err == nil && !keep[o.Path] && s.owns(strings.TrimPrefix(o.Path, s.box.Folder)) {
			err = s.box.Delete(ctx, o.Path)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", s.cfg.Who, err)
		}
	}
	return nil
}

// owns also accepts names in which more follows the extension: those are notes about the object.
func (s *Stager) owns(name string) bool {
	prefix, _, _ := strings.Cut(name, "-")
	index, err := strconv.Atoi(prefix)
	if err != nil {
		index = 0
	}
	return strings.Contains(name, s.cfg.Extension) && index%s.env.Parallelism == s.env.Index
}

// Ready reports whether there is room for another object. If not, Env.Wake is called when that may have changed.
func (s *Stager) Ready() bool {
	full := s.overQuota()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting = full || s.pending >= s.cfg.Pending || s.memory.Report(s.pendingBytes)
	return !s.waiting
}

// overQuota reports whether nothing more may be staged until Finished.
func (s *Stager) overQuota() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	committing := len(s.prepared) > 0 && s.prepared[0].epoch <= s.complete
	return s.cfg.Quota > 0 && committing && s.bytes >= s.cfg.Quota/int64(s.env.Parallelism)
}

// Err returns the error of the first upload that failed.
func (s *Stager) Err() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.failure
}

// Add stages an object and returns its path. It does not block, even if Ready is false, because a barrier cannot wait.
// Another goroutine calls encode. Until then, the object counts towards the quota with its estimated size.
func (s *Stager) Add(rows int, estimate int64, encode func() ([]byte, error)) string {
	object := fmt.Sprintf("%s%d-%s%s", s.box.Folder, s.env.Index, uuid.NewString(), s.cfg.Extension)
	h, in := &Handle{Object: object, Rows: rows}, s.open
	in.handles = append(in.handles, h)
	in.uploads.Add(1)
	s.mu.Lock()
	s.addPending(1, estimate)
	in.bytes += estimate
	s.bytes += estimate
	s.mu.Unlock()
	s.wg.Go(func() {
		defer in.uploads.Done()
		err := s.upload(h, encode)
		s.mu.Lock()
		s.addPending(-1, -estimate)
		in.bytes += h.Bytes - estimate
		s.bytes += h.Bytes - estimate
		if err != nil && s.failure == nil {
			s.failure = fmt.Errorf("%s: %w", s.cfg.Who, err)
		}
		wake := err != nil || s.waiting && s.pending <= s.cfg.Pending/2
		s.mu.Unlock()
		if wake && s.ctx.Err() == nil {
			s.env.Wake()
		}
	})
	return object
}

// addPending needs mu.
func (s *Stager) addPending(objects int, bytes int64) {
	s.pending += objects
	s.pendingBytes += bytes
	s.memory.Report(s.pendingBytes)
}

func (s *Stager) upload(h *Handle, encode func() ([]byte, error)) error {
	s.slots <- struct{}{}
	defer func() { <-s.slots }()
	if err := errors.Join(s.Err(), s.ctx.Err()); err != nil {
		return err
	}
	body, err := encode()
	if err != nil {
		return err
	}
	h.Bytes = int64(len(body))
	if err := s.box.Put(s.ctx, h.Object, body); err != nil {
		return err
	}
	failpoint.Hit(failpoint.OutboxStaged)
	return nil
}

// Seal ends an epoch. Another goroutine calls done with the epoch's objects, in the order of Add, when they are durable.
func (s *Stager) Seal(epoch dataflow.Epoch, done func([]Handle, error)) {
	in, before, answered := s.open, s.answered, make(chan struct{})
	in.epoch = epoch
	s.prepared, s.open, s.answered = append(s.prepared, in), new(stage), answered
	s.wg.Go(func() {
		defer close(answered)
		<-before
		in.uploads.Wait()
		if err := s.Err(); err != nil {
			done(nil, err)
			return
		}
		handles := make([]Handle, len(in.handles))
		for i, h := range in.handles {
			handles[i] = *h
		}
		done(handles, nil)
	})
}

// Completed implements spi.Bounded.
func (s *Stager) Completed(epoch dataflow.Epoch) { s.complete = max(s.complete, epoch) }

// Finished implements spi.Writer. It releases the quota of all epochs up to this one.
func (s *Stager) Finished(epoch dataflow.Epoch) {
	s.mu.Lock()
	for len(s.prepared) > 0 && s.prepared[0].epoch <= epoch {
		s.bytes -= s.prepared[0].bytes
		s.prepared = s.prepared[1:]
	}
	wake := s.waiting
	s.mu.Unlock()
	if wake {
		s.env.Wake()
	}
}

// Close implements spi.Writer. It cancels the uploads, and the next Clean deletes what they leave.
func (s *Stager) Close() error {
	s.cancel()
	s.wg.Wait()
	return nil
}
