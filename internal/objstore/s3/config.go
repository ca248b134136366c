package s3

import (
	"context"
	"errors"
	"maps"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/ratelimit"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
)

const (
	// configLifetime is how long new stores get the same configuration. It is then loaded again.
	configLifetime = time.Minute
	// idleConnections is the size of a pool. A burst of more requests has to connect again each time.
	idleConnections = 512
)

// configs belongs to the process, because every table opens a store of its own. Stores with one configuration share
// their connections and the credentials of their role.
var configs = struct {
	sync.Mutex
	loaded map[configKey]loadedConfig
}{loaded: map[configKey]loadedConfig{}}

type configKey struct {
	options     Options
	environment string
	files       fileStamps
}

type loadedConfig struct {
	aws.Config
	expires time.Duration // on the monotonic clock
}

func sharedConfig(ctx context.Context, opts Options, files fileStamps) (aws.Config, error) {
	opts.Bucket, opts.Prefix, opts.KMSKey, opts.PathStyle = "", "", "", nil
	env := slices.DeleteFunc(os.Environ(), func(pair string) bool { return !strings.HasPrefix(pair, "AWS_") })
	key, now := configKey{opts, strings.Join(env, "\x00"), files}, clock.Wall().Monotonic()
	configs.Lock()
	defer configs.Unlock()
	maps.DeleteFunc(configs.loaded, func(_ configKey, c loadedConfig) bool { return c.expires < now })
	if c, ok := configs.loaded[key]; ok {
		return c.Config, nil
	}
	cfg, err := loadConfig(ctx, opts)
	if err == nil {
		configs.loaded[key] = loadedConfig{cfg, now + configLifetime}
	}
	return cfg, err
}

func loadConfig(ctx context.Context, opts Options) (aws.Config, error) {
	client := awshttp.NewBuildableClient().WithDialerOptions(func(d *net.Dialer) {
		d.Timeout = 10 * time.Second
	}).WithTransportOptions(func(t *http.Transport) {
		t.ResponseHeaderTimeout = opts.ResponseTimeout
		t.DialContext = objstore.StallAfter(opts.ResponseTimeout+time.Second, t.DialContext)
		t.MaxIdleConns, t.MaxIdleConnsPerHost = idleConnections, idleConnections
	})
	load := []func(*config.LoadOptions) error{
		config.WithHTTPClient(client), config.WithRetryMaxAttempts(opts.Tries),
		config.WithRegion(opts.Region), config.WithDefaultRegion("us-east-1"),
	}
	if opts.AccessKey != "" {
		keys := credentials.NewStaticCredentialsProvider(opts.AccessKey, opts.SecretKey, opts.SessionToken)
		load = append(load, config.WithCredentialsProvider(keys))
	}
	cfg, err := config.LoadDefaultConfig(ctx, load...)
	if cfg.RetryMode != aws.RetryModeAdaptive {
		// A hundred failed requests use up the SDK's quota of retries, and its error for that hides their cause.
		cfg.Retryer = func() aws.Retryer {
			return retry.NewStandard(func(o *retry.StandardOptions) {
				o.MaxAttempts, o.RateLimiter = opts.Tries, ratelimit.None
				o.Retryables = append(o.Retryables, retry.RetryableHTTPStatusCode{Codes: map[int]struct{}{http.StatusTooManyRequests: {}}})
				o.Backoff = retry.BackoffDelayerFunc(backoff)
			})
		}
	}
	if err == nil && opts.RoleARN != "" {
		cfg.Credentials = assumeRole(cfg, opts)
	}
	return cfg, err
}

// backoff is the SDK's pause before a request is repeated, but long enough for a store that limits the writes to a key.
func backoff(attempt int, cause error) (time.Duration, error) {
	pause, err := retry.NewExponentialJitterBackoff(retry.DefaultMaxBackoff).BackoffDelay(attempt, cause)
	if answer, ok := errors.AsType[*awshttp.ResponseError](cause); ok && answer.HTTPStatusCode() == http.StatusTooManyRequests {
		pause = max(pause, objstore.RewritePause)
	}
	return pause, err
}

// A countingClient counts each request that it sends.
type countingClient struct {
	aws.HTTPClient
	counter *objstore.Counter // of the context that opened the store
}

func (c countingClient) Do(r *http.Request) (*http.Response, error) {
	objstore.Count(r, c.counter)
	return c.HTTPClient.Do(r)
}
