package dev

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/source"
	kafka "github.com/weirstream/weir/connectors/kafka/driver"
	"github.com/weirstream/weir/examples/retail/load"
	"github.com/weirstream/weir/internal/child"
	"github.com/weirstream/weir/internal/secret"
)

// A brokerChild is the embedded broker in a process of its own, which is started again
// when it ends by itself. It dies with this process.
type brokerChild struct {
	self, dir, listen string
	flags             []string
	log               *os.File
	cmd               *exec.Cmd      // the present one
	process           *child.Process // of cmd
}

// startBroker starts the embedded broker, unless there is a Kafka to use, and returns
// what stops it.
func (d *dev) startBroker(ctx context.Context) (stop func() error, err error) {
	said := map[string]string{}
	if err := cli.ParsePairs("--set", d.opts.settings, said); err != nil {
		return nil, err
	}
	if d.opts.broker == "" && said[source.ServersSetting("default")] == "" { // a file of client properties is like --kafka
		d.opts.broker, err = kafka.Brokers("default", said, secret.New(d.opts.secrets))
		if err != nil {
			return nil, err
		}
	}
	if d.opts.broker != "" {
		if d.opts.brokerAdvertise != "" || d.opts.brokerAutoCreate != 0 {
			return nil, errors.New("--kafka starts no embedded broker: leave out --broker-advertise and --broker-auto-create-partitions")
		}
		d.brokers = d.opts.broker
		return func() error { return nil }, nil
	}
	c := &brokerChild{dir: filepath.Join(d.opts.dir, "broker"), listen: d.opts.brokerListen}
	c.flags = []string{"--advertise", d.opts.brokerAdvertise, "--auto-create-partitions", fmt.Sprint(d.opts.brokerAutoCreate)}
	if c.self, err = os.Executable(); err != nil {
		return nil, err
	}
	if c.log, err = os.OpenFile(filepath.Join(d.opts.dir, "broker.log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644); err != nil {
		return nil, err
	}
	if d.brokers, err = c.start(ctx); err != nil {
		return nil, errors.Join(err, c.log.Close())
	}
	c.listen = d.brokers // where its clients look for the next one
	living, end := context.WithCancel(context.WithoutCancel(ctx))
	ended := make(chan error, 1)
	go func() { ended <- c.keep(living) }()
	return func() error {
		end()
		return errors.Join(<-ended, c.log.Close())
	}, nil
}

// keep starts the broker again whenever it has ended, until ctx is done.
func (c *brokerChild) keep(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			err := c.cmd.Process.Signal(syscall.SIGTERM)
			<-c.process.Exited() // as it was told to
			return err
		case <-c.process.Exited():
			fmt.Fprintf(c.log, "the broker exited (%v) and is restarting\n", c.process.Wait())
		}
		for {
			_, err := c.start(ctx)
			if err == nil {
				break
			}
			fmt.Fprintln(c.log, err)
			select {
			case <-ctx.Done():
				return nil
			case <-time.After(time.Second):
			}
		}
	}
}

// start starts a process and returns where it listens.
func (c *brokerChild) start(ctx context.Context) (addr string, err error) {
	said, err := c.log.Seek(0, io.SeekEnd)
	if err != nil {
		return "", err
	}
	c.cmd = exec.Command(c.self, append([]string{"broker", "--listen", c.listen, "--dir", c.dir}, c.flags...)...)
	c.cmd.Stderr = c.log
	out, err := c.cmd.StdoutPipe()
	if err != nil {
		return "", err
	}
	if c.process, err = child.Start(c.cmd, child.Options{}); err != nil {
		return "", fmt.Errorf("embedded broker: %w", err)
	}
	line := make(chan string, 1)
	go func() {
		s := bufio.NewScanner(out)
		s.Scan()
		line <- s.Text()
	}()
	select {
	case addr = <-line:
		if addr != "" {
			return addr, nil
		}
		err = c.process.Wait()
		why, _ := os.ReadFile(c.log.Name())
		return "", fmt.Errorf("the embedded broker did not start (%w): %s", err, strings.TrimSpace(string(why[min(said, int64(len(why))):])))
	case <-time.After(30 * time.Second):
		err = errors.New("the embedded broker was not ready within 30s")
	case <-ctx.Done():
		err = ctx.Err()
	}
	return "", errors.Join(err, c.cmd.Process.Kill(), c.process.Wait())
}

// startFeed begins to write the retail records into their topics.
func (d *dev) startFeed(ctx context.Context) (err error) {
	if d.feed, err = load.StartFeed(ctx, load.Options{Brokers: strings.Split(d.brokers, ","), Limit: d.opts.limit}); err != nil {
		return err
	}
	if d.feed.Label == "" {
		d.out.Linef("the topics hold %d records already: nothing is loaded", d.feed.Total())
	} else {
		d.out.Linef("loading %s", d.feed.Label)
	}
	d.loaded = d.feed.Done()
	return nil
}
