package hdfs

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/colinmarc/hdfs/v2"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
)

const (
	dialTimeout = 10 * time.Second
	ioTimeout   = time.Minute
	// maxAge ends a connection before its Kerberos ticket or its data encryption key expires.
	maxAge = time.Hour
)

// links has a *link for each account. Nobody closes the store of a table, so connections belong to the process.
var links sync.Map

// A link has the current connection of an account.
type link struct {
	account account
	reached atomic.Bool // the cluster has answered before, so it is worth waiting for
	lost    lostNodes

	mu      sync.Mutex
	current *connection
}

// A connection is a client of the library, which fails over among the NameNodes by itself.
type connection struct {
	*hdfs.Client
	config
	blockSize int64
	opened    time.Duration
	users     atomic.Int64 // the link is one of them
	broken    atomic.Bool  // after a failure, the library would avoid that NameNode for seconds
}

// acquire returns a connection, which the caller releases.
func (l *link) acquire() (*connection, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if c := l.current; c != nil && (c.broken.Load() || clock.Wall().Monotonic()-c.opened > maxAge) {
		c.release()
		l.current = nil
	}
	if l.current == nil {
		c, err := connect(l.account)
		if err != nil {
			return nil, err
		}
		l.current = c
		l.reached.Store(true)
	}
	l.current.users.Add(1)
	return l.current, nil
}

func connect(a account) (_ *connection, err error) {
	c := &connection{opened: clock.Wall().Monotonic()}
	if c.config, err = a.config(); err != nil {
		return nil, err
	}
	o := &c.client
	if err := a.login(o); err != nil {
		return nil, err
	}
	dial := (&net.Dialer{Timeout: dialTimeout}).DialContext
	o.NamenodeDialFunc, o.DatanodeDialFunc, o.NamenodeReadTimeout, o.NamenodeWriteTimeout = dial, dial, ioTimeout, ioTimeout
	c.users.Store(1)
	var defaults hdfs.ServerDefaults
	if c.Client, err = hdfs.NewClient(*o); err == nil {
		defaults, err = c.ServerDefaults()
	}
	if err != nil {
		c.release()
		return nil, fmt.Errorf("%w: check the address, and set HADOOP_CONF_DIR for a nameservice or Kerberos", c.classify(err))
	}
	c.blockSize, c.replication = defaults.BlockSize, cmp.Or(c.replication, defaults.Replication)
	return c, nil
}

func (c *connection) release() {
	if c.users.Add(-1) > 0 {
		return
	}
	if c.Client != nil {
		c.Close()
	}
	if c.client.KerberosClient != nil {
		c.client.KerberosClient.Destroy()
	}
}

// transient are the exceptions of a NameNode that is starting or failing over. A plain IOException says, for example,
// that no DataNode has registered yet.
var transient = []string{"SafeModeException", "RetriableException", "StandbyException", "NotReplicatedYetException", "LeaseExpiredException", "IOException"}

// classify turns an error of the library into one of package objstore.
func (c *connection) classify(err error) error {
	var remote hdfs.Error
	exception := ""
	if errors.As(err, &remote) {
		exception = remote.Exception()[strings.LastIndexByte(remote.Exception(), '.')+1:]
		message, _, _ := strings.Cut(remote.Message(), "\n")
		err = fmt.Errorf("%w: %s", err, message)
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, fs.ErrNotExist) || exception == "FileNotFoundException":
		return objstore.ErrNotFound
	case exception == "FileAlreadyExistsException":
		return objstore.ErrExists
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w for the HDFS user %s", err, c.User())
	case slices.Contains(transient, exception):
		return fmt.Errorf("%w: %w", objstore.ErrRetry, err)
	case exception != "" || errors.Is(err, fs.ErrExist) || errors.Is(err, fs.ErrInvalid):
		return err
	}
	c.broken.Store(true)
	return fmt.Errorf("%w: %w", objstore.ErrRetry, err)
}
