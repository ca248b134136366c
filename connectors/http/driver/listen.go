package driver

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	httpdecl "github.com/weirstream/weir/connectors/http"
	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/internal/taken"
	"github.com/weirstream/weir/connectors/seal"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/stream/spi"
)

const listenWho = "http source"

// Listener is the spi.SourceDriver of kind "http-listen". All of a process share Doors.
type Listener struct {
	Doors  *Doors
	Stores objstore.Openers // can hold the lake, besides local folders
	Clock  clock.Clock      // nil: the wall clock
}

// NodeBound implements spi.NodeBound: only ingress nodes forward their records to the lake.
func (Listener) NodeBound(c dataflow.Connector) bool { return c.Options["nodes"] == "" }

// Check refuses unknown options and wrong types, and doors that are open to strangers.
func (s Listener) Check(c dataflow.Connector, _ map[string]string) error {
	_, err := readListen(c)
	return err
}

func readListen(c dataflow.Connector) (o option.Set, err error) {
	if o, err = option.Read(listenWho, listenOptions, c.Options, nil); err != nil {
		return o, err
	}
	return o, httpdecl.CheckDoor(c.Options)
}

// Bound implements spi.Bounder.
func (s Listener) Bound(dataflow.Connector) (map[string]string, error) {
	return nil, errors.New("http source: nobody knows what will still be posted, so that a bounded run would never stop")
}

// Open opens the door, if this is the first subtask.
func (s Listener) Open(ctx context.Context, env spi.Env, restored []dataflow.SplitState, _ spi.SourceRunner) (spi.Reader, error) {
	o, err := readListen(env.Connector)
	if err != nil {
		return nil, err
	}
	if o.Text("nodes") != "" {
		return openGatherer(ctx, s.Stores, env, restored, o, cmp.Or(s.Clock, clock.Wall()))
	}
	form := taken.Form{Package: "http", URL: "http://" + o.Text("address") + o.Text("path")}
	if env.Index > 0 {
		return taken.Read(env, form, nil, nil, nil)
	}
	home := env.Settings["node.dir"]
	if home == "" {
		return nil, fmt.Errorf("%s: this process has no folder for what is posted", listenWho)
	}
	rules := readRules(o.In(env))
	rules.log, rules.clock = env.Log, cmp.Or(s.Clock, clock.Wall())
	if rules.seals, err = seal.Of(env.Settings); err != nil {
		return nil, fmt.Errorf("%s: %w", listenWho, err)
	}
	folder := taken.Folder(home, string(env.Pipeline), string(env.Operator))
	door, err := s.Doors.open(ctx, folder, o.Size("quota"), rules)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", listenWho, err)
	}
	r, err := taken.Read(env, form, door.log, restored, func() error { return s.Doors.close(door) })
	if err != nil {
		return nil, err
	}
	return &listener{r, door}, nil
}

// A listener reads what came through a door.
type listener struct {
	*taken.Reader
	door *door
}
