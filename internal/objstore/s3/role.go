package s3

import (
	"context"
	"fmt"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/service/sts"
)

// assumeRole returns the credentials of the role in opts. They are fetched at first use, and again before they expire.
func assumeRole(base aws.Config, opts Options) aws.CredentialsProvider {
	client := sts.NewFromConfig(base, func(o *sts.Options) {
		if opts.STSEndpoint != "" {
			o.BaseEndpoint = &opts.STSEndpoint
		}
	})
	role := stscreds.NewAssumeRoleProvider(client, opts.RoleARN, func(o *stscreds.AssumeRoleOptions) {
		o.RoleSessionName, o.Duration = "weir", time.Hour // every role allows that long
		if opts.ExternalID != "" {
			o.ExternalID = &opts.ExternalID
		}
	})
	retrieve := aws.CredentialsProviderFunc(func(ctx context.Context) (aws.Credentials, error) {
		keys, err := role.Retrieve(ctx)
		if err != nil {
			return keys, roleError{opts.RoleARN, err}
		}
		return keys, nil
	})
	return aws.NewCredentialsCache(retrieve, func(o *aws.CredentialsCacheOptions) { o.ExpiryWindow = 5 * time.Minute })
}

// A roleError says that a role was not assumed. It does not unwrap, so that nobody takes its cause for an answer of S3.
type roleError struct {
	role  string
	cause error
}

func (e roleError) Error() string {
	return fmt.Sprintf("cannot assume the role %s: %v", e.role, e.cause)
}
