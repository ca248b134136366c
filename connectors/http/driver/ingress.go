package driver

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/url"
	"path"
	"strings"
	"sync"
	"time"

	httpdecl "github.com/weirstream/weir/connectors/http"
	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/internal/taken"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/inbox"
	"github.com/weirstream/weir/internal/objstore"
)

const (
	doorsAt    = "_inbox/doors/"
	putWithin  = 20 * time.Second       // else a sender hears when to come again
	doorsEvery = time.Second            // nodes look for doors that were added or taken away
	gatherFor  = 100 * time.Millisecond // records go into one object
	objectMost = 4 << 20                // bytes of records, and one more
)

// A Door is what nodes with the label ingress listen for. Options have the names of secrets.
type Door struct {
	Pipeline string            `json:"pipeline"`
	Source   string            `json:"source"`
	Options  map[string]string `json:"options"`
}

func (d Door) key() string {
	return doorsAt + url.PathEscape(d.Pipeline) + "/" + url.PathEscape(d.Source)
}

// DoorsOf returns the doors of a job for all nodes with the label ingress.
func DoorsOf(pipeline dataflow.Pipeline, g *dataflow.Graph) (all []Door) {
	for _, op := range g.Operators {
		if c := op.Connector; c != nil && c.Kind == httpdecl.ListenKind && c.Options["nodes"] != "" {
			all = append(all, Door{string(pipeline), string(op.Name), c.Options})
		}
	}
	return all
}

// PublishDoors lets the lake have these doors and no others. had is what it returned before, nil at first.
func PublishDoors(
	ctx context.Context, stores objstore.Openers, root string, all []Door, had map[string]string,
) (map[string]string, error) {
	want := map[string]string{}
	for _, d := range all {
		text, err := json.Marshal(d)
		if err != nil {
			return had, err
		}
		want[d.key()] = string(text)
	}
	if had != nil && maps.Equal(had, want) {
		return had, nil
	}
	store, err := openLake(ctx, stores, root)
	if err != nil {
		return had, err
	}
	for key, text := range want {
		if had[key] != text {
			if err := store.Put(ctx, key, []byte(text)); err != nil {
				return had, err
			}
		}
	}
	for o, err := range store.List(ctx, doorsAt, "") {
		if err == nil && want[o.Path] == "" {
			err = store.Delete(ctx, o.Path)
		}
		if err != nil {
			return had, err
		}
	}
	return want, nil
}

// Ingress listens on a node for all jobs that want it, also while they do not run, and puts what
// comes into the lake.
type Ingress struct {
	Lake    string // its root
	Dir     string // of the node
	Address string // to listen at in place of what jobs say; "": as they say
	Reveal  func(map[string]string) (map[string]string, error)
	Log     *slog.Logger
	Clock   clock.Clock // nil: the wall clock
	Polled  func()      // called after each attempt to open the webhooks that the lake lists; may be nil

	doors *Doors
	store deltalake.Store
	open  map[string]*gate // by key
}

// A gate is an open door with what carries its log into the lake.
type gate struct {
	rotated func() bool // reports whether a secret has changed since it was opened

	text   string // of the Door
	door   *door
	quota  int64 // bytes of its log in the lake
	room   int64 // bytes that may go there before it is asked how much there is; the goroutine's
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu      sync.Mutex
	changed chan struct{} // closed when put grows
	put     int64         // the lake has the records before
}

// Run returns when ctx is done.
func (g *Ingress) Run(ctx context.Context, stores objstore.Openers) error {
	if g.Clock == nil {
		g.Clock = clock.Wall()
	}
	g.open, g.doors = map[string]*gate{}, cmp.Or(g.doors, new(Doors))
	var err error
	if g.store, err = openLake(ctx, stores, g.Lake); err != nil {
		return err
	}
	said := ""
	for ctx.Err() == nil {
		if err := g.follow(ctx); err != nil && ctx.Err() == nil && err.Error() != said {
			said = err.Error()
			g.Log.Warn("ingress: not all doors are as jobs want them, it is tried again", "error", err)
		}
		if g.Polled != nil {
			g.Polled()
		}
		_ = clock.Sleep(ctx, g.Clock, doorsEvery) // the loop sees its end
	}
	var errs []error
	for _, x := range g.open {
		errs = append(errs, g.shut(x))
	}
	return errors.Join(errs...)
}

// follow opens and closes doors as the lake has them.
func (g *Ingress) follow(ctx context.Context) error {
	var errs []error
	there := map[string]bool{}
	for o, err := range g.store.List(ctx, doorsAt, "") {
		if err != nil {
			return err
		}
		text, err := g.store.Get(ctx, o.Path)
		if errors.Is(err, deltalake.ErrNotFound) {
			continue
		}
		if err != nil {
			return err
		}
		there[o.Path] = true
		old := g.open[o.Path]
		if old != nil && old.text == string(text) && !old.rotated() {
			continue
		}
		x, err := g.begin(ctx, string(text))
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", strings.TrimPrefix(o.Path, doorsAt), err))
			continue
		}
		if g.open[o.Path] = x; old != nil { // it was open all the time
			errs = append(errs, g.shut(old))
		}
	}
	for key, x := range g.open {
		if !there[key] {
			delete(g.open, key)
			errs = append(errs, g.shut(x))
		}
	}
	return errors.Join(errs...)
}

func (g *Ingress) begin(ctx context.Context, text string) (*gate, error) {
	var d Door
	if err := json.Unmarshal([]byte(text), &d); err != nil {
		return nil, err
	}
	options, err := g.Reveal(d.Options)
	if err != nil {
		return nil, err
	}
	if g.Address != "" {
		options["address"] = g.Address
	}
	o, err := option.Read(listenWho, listenOptions, options, nil)
	if err == nil {
		err = httpdecl.CheckDoor(options)
	}
	if err != nil {
		return nil, err
	}
	rules := readRules(o)
	rules.log, rules.clock = g.Log, g.Clock
	x := &gate{text: text, quota: o.Size("quota"), changed: make(chan struct{})}
	x.rotated = func() bool {
		now, err := g.Reveal(d.Options)
		changed := func(name string) bool { return now[name] != "" && now[name] != options[name] }
		return err == nil && (changed("bearer") || changed("hmac"))
	}
	if o.Text("durable") == "store" {
		rules.put = x.await
	}
	if x.door, err = g.doors.open(ctx, taken.Folder(g.Dir, d.Pipeline, d.Source), o.Size("quota"), rules); err != nil {
		return nil, err
	}
	carrying, cancel := context.WithCancel(context.Background())
	x.cancel = cancel
	x.wg.Go(func() { g.carry(carrying, x, logsOf(d.Pipeline, d.Source), rules.put == nil) })
	return x, nil
}

func (g *Ingress) shut(x *gate) error {
	x.cancel()
	x.door.log.Wake()
	x.wg.Wait()
	return g.doors.close(x.door)
}

// carry puts the records of a log into the lake, in order, and then drops them here. What it put
// and did not drop before a kill goes there again.
func (g *Ingress) carry(ctx context.Context, x *gate, place string, gather bool) {
	log, said := x.door.log, ""
	for ctx.Err() == nil {
		err := g.carryFrom(ctx, x, log, place, gather)
		if ctx.Err() != nil {
			return
		}
		if text := err.Error(); text != said {
			said = text
			g.Log.Warn("ingress: records wait on this node for the lake", "log", log.ID, "error", err)
		}
		_ = clock.Sleep(ctx, g.Clock, doorsEvery) // the loop sees its end
	}
}

func (g *Ingress) carryFrom(ctx context.Context, x *gate, log *inbox.Log, place string, gather bool) error {
	next, _ := log.Range()
	c, err := log.From(next)
	if err != nil {
		return err
	}
	defer c.Close()
	x.reached(next)
	for {
		e, err := c.Next(ctx)
		if err != nil {
			return err
		}
		if gather {
			_ = clock.Sleep(ctx, g.Clock, gatherFor) // Next sees its end
		}
		all, size := []inbox.Entry{e}, len(e.Record)
		for _, end := log.Range(); e.Number+1 < end && size < objectMost; size += len(e.Record) {
			if e, err = c.Next(ctx); err != nil {
				return err
			}
			all = append(all, e)
		}
		name, text := path.Join(place, objectName(log.ID, all[0].Number, e.Number+1)), inbox.Pack(all)
		if err := g.makeRoom(ctx, x, path.Dir(name)+"/", int64(len(text))); err != nil {
			return err
		}
		if err := g.store.Put(ctx, name, text); err != nil {
			return err
		}
		x.reached(e.Number + 1)
		if err := log.Done(e.Number + 1); err != nil {
			return err
		}
	}
}

// makeRoom fails while the job has left too much of a log in the lake.
func (g *Ingress) makeRoom(ctx context.Context, x *gate, place string, size int64) error {
	if x.room -= size; x.room >= 0 {
		return nil
	}
	there := int64(0)
	for o, err := range g.store.List(ctx, place, "") {
		if err != nil {
			return err
		}
		there += o.Size
	}
	if there+size > x.quota && there > 0 {
		return fmt.Errorf("the job has not read what lies in %s, and more than the quota of %d bytes may not", place, x.quota)
	}
	x.room = (x.quota - there - size) / 2
	return nil
}

// reached tells that the lake has the records before a number.
func (x *gate) reached(next int64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.put = max(x.put, next)
	close(x.changed)
	x.changed = make(chan struct{})
}

// await returns when the lake has the records before a number.
func (x *gate) await(ctx context.Context, before int64) error {
	ctx, cancel := context.WithTimeout(ctx, putWithin)
	defer cancel()
	for {
		x.mu.Lock()
		put, changed := x.put, x.changed
		x.mu.Unlock()
		if put >= before {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
