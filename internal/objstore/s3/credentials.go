package s3

import (
	"cmp"
	"context"
	"os"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
)

// fileStamps identifies the contents of AWS's credentials file and configuration file. A missing file has zeros.
type fileStamps [2]struct{ size, modified int64 }

func stampFiles() (stamps fileStamps) {
	for i, name := range []string{
		cmp.Or(os.Getenv("AWS_SHARED_CREDENTIALS_FILE"), config.DefaultSharedCredentialsFilename()),
		cmp.Or(os.Getenv("AWS_CONFIG_FILE"), config.DefaultSharedConfigFilename()),
	} {
		if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() {
			stamps[i].size, stamps[i].modified = info.Size(), info.ModTime().UnixNano()
		}
	}
	return stamps
}

// fileCredentials follows AWS's own files, in which an agent may renew the keys at any time. The SDK reads them once,
// and takes the keys there to last forever. Waiting for the old keys to be refused would fail the uploads in progress.
type fileCredentials struct {
	opts Options

	mu       sync.Mutex // guards the rest
	files    fileStamps // from which provider was loaded
	provider aws.CredentialsProvider
}

// Retrieve implements aws.CredentialsProvider.
func (c *fileCredentials) Retrieve(ctx context.Context) (aws.Credentials, error) {
	return c.current(ctx).Retrieve(ctx)
}

func (c *fileCredentials) current(ctx context.Context) aws.CredentialsProvider {
	now := stampFiles()
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range now {
		if now[i].size == 0 && c.files[i].size > 0 { // it is being replaced, and the SDK would turn to another identity
			return c.provider
		}
	}
	if now == c.files {
		return c.provider
	}
	// A file that is half written does not load, and changes again.
	if cfg, err := sharedConfig(ctx, c.opts, now); err == nil {
		c.provider = cfg.Credentials
	}
	c.files = now
	return c.provider
}
