package driver

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

// A protocol is one of Kafka's two transaction protocols. Its value, which handles store, is its newest version of
// EndTxn and TxnOffsetCommit. With either, the sink never gives two transactions the same producer id and epoch, so a
// late commit cannot end a newer transaction. docs/internals/connectors.md has the argument.
type protocol int16

const (
	kafka3 protocol = 4 // only InitProducerID raises the producer epoch; Kafka 4 serves it too
	kafka4 protocol = 5 // transaction.version 2: the commit raises the producer epoch
)

// versions returns the newest requests of p. They keep a client from changing the protocol by itself.
func (p protocol) versions() *kversion.Versions {
	most := kversion.Stable()
	most.SetMaxKeyVersion(int16(kmsg.EndTxn), int16(p))
	most.SetMaxKeyVersion(int16(kmsg.TxnOffsetCommit), int16(p))
	return most
}

// A producerEpoch identifies one transaction.
type producerEpoch struct {
	pid   int64
	epoch int16
}

// advance gives a client a new producer epoch, once the journal has its transaction as finished. If it returns false,
// the client must be replaced. That is always so on Kafka 3, where only InitProducerID raises the epoch: franz-go sends
// that for a new client, and has no call for it.
func (p protocol) advance(ctx context.Context, client *kgo.Client) bool {
	if p == kafka3 {
		return false
	}
	var before, after producerEpoch
	var err error
	if before.pid, before.epoch, err = client.ProducerID(ctx); err == nil {
		err = client.EndTransaction(ctx, kgo.TryCommit) // the answer to a repeated commit has the new epoch
	}
	if err == nil {
		after.pid, after.epoch, err = client.ProducerID(ctx)
	}
	return err == nil && after != before
}

// protocols knows which protocol a cluster offers, and has a client for raw requests in each. A client connects at
// its first request. It is safe for concurrent use.
type protocols struct {
	clients  map[protocol]*kgo.Client
	upgraded atomic.Bool // the cluster has offered kafka4
}

func newProtocols(props map[string]string, env spi.Env) (*protocols, error) {
	ps := &protocols{clients: map[protocol]*kgo.Client{}}
	for _, p := range []protocol{kafka3, kafka4} {
		opts, err := clientOptions(sinkSide, props, env)
		if err != nil {
			ps.close()
			return nil, err
		}
		most := p.versions()
		most.SetMaxKeyVersion(int16(kmsg.OffsetFetch), 9) // later ones name topics by id
		most.SetMaxKeyVersion(int16(kmsg.OffsetCommit), offsetCommitVersion)
		client, err := kgo.NewClient(append(opts, kgo.MaxVersions(most), kgo.RetryTimeout(adminTry))...)
		if err != nil {
			ps.close()
			return nil, fmt.Errorf("kafka sink: %w", err)
		}
		ps.clients[p] = client
	}
	return ps, nil
}

func (ps *protocols) close() {
	for _, client := range ps.clients {
		client.Close()
	}
}

// common returns the client for requests that are the same in both protocols.
func (ps *protocols) common() *kgo.Client { return ps.clients[kafka4] }

// offered returns the newest protocol that the cluster is known to offer.
func (ps *protocols) offered() protocol {
	if ps.upgraded.Load() {
		return kafka4
	}
	return kafka3
}

var errNoTransactions = errors.New("it does not offer the transactions of Kafka 3.0 or later")

// refresh asks whether the cluster has been upgraded. The finalized feature decides, not the versions of EndTxn: a
// broker of Kafka 4 lists version 5 at transaction.version 0, but such a request blocks its id until a restart.
func (ps *protocols) refresh(ctx context.Context) error {
	if ps.upgraded.Load() {
		return nil
	}
	resp, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, ps.common())
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return err
	}
	for _, f := range resp.FinalizedFeatures {
		if f.Name == "transaction.version" && f.MaxVersionLevel >= 2 {
			ps.upgraded.Store(true)
			return nil
		}
	}
	describes := func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == int16(kmsg.DescribeTransactions) }
	if !slices.ContainsFunc(resp.ApiKeys, describes) {
		return errNoTransactions
	}
	return nil
}

// negotiate is the first refresh. It waits for the cluster, and refuses one that is too old.
func (ps *protocols) negotiate(ctx context.Context, clk clock.Clock, cfg *sinkConfig) error {
	return until(ctx, clk, cfg.startup, func(ctx context.Context) (bool, error) {
		switch err := ps.refresh(ctx); {
		case errors.Is(err, errNoTransactions):
			return false, fmt.Errorf("kafka sink: the cluster at %s cannot give the guarantee %q: %w: set guarantee to %q: %w",
				cfg.props["bootstrap.servers"], exactlyOnce, err, atLeastOnce, spi.ErrStop)
		case err != nil:
			return true, errUnreachable(cfg.connection, cfg.props, cfg.startup, err)
		}
		return false, nil
	})
}

// endTxn sends one EndTxn in the protocol of h, or in the older one if the cluster has been downgraded since. err is
// that of the way there, code the broker's answer.
func (ps *protocols) endTxn(ctx context.Context, h handle, commit bool) (code, err error) {
	ctx, cancel := context.WithTimeout(ctx, adminTry)
	defer cancel()
	if h.Version > ps.offered() {
		if err := ps.refresh(ctx); err != nil {
			return nil, err
		}
	}
	req := kmsg.NewPtrEndTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Commit = h.ID, h.PID, h.Epoch, commit
	resp, err := req.RequestWith(ctx, ps.clients[min(h.Version, ps.offered())])
	if err != nil {
		var answer *kerr.Error
		if errors.As(err, &answer) { // the way there includes finding the coordinator
			return answer, nil
		}
		return nil, err
	}
	return kerr.ErrorForCode(resp.ErrorCode), nil
}
