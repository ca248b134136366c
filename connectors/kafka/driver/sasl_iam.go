package driver

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	awsconfig "github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/twmb/franz-go/pkg/sasl"
	saslaws "github.com/twmb/franz-go/pkg/sasl/aws"
)

// iamTry bounds one request for credentials.
const iamTry = 10 * time.Second

// newIAMMechanism signs logins with the credentials that the AWS SDK finds, as the JAAS options of aws-msk-iam-auth say.
func newIAMMechanism(jaas map[string]string) sasl.Mechanism {
	load := sync.OnceValues(func() (aws.CredentialsProvider, error) { return iamCredentials(jaas) })
	return saslaws.ManagedStreamingIAM(func(ctx context.Context) (saslaws.Auth, error) {
		provider, err := load()
		if err != nil {
			return saslaws.Auth{}, fmt.Errorf("the AWS configuration for MSK: %w", err)
		}
		keys, err := provider.Retrieve(ctx)
		if err != nil {
			return saslaws.Auth{}, fmt.Errorf("no AWS credentials for MSK: %w", err)
		}
		return saslaws.Auth{AccessKey: keys.AccessKeyID, SecretKey: keys.SecretAccessKey, SessionToken: keys.SessionToken}, nil
	})
}

func iamCredentials(jaas map[string]string) (aws.CredentialsProvider, error) {
	// A session ends with its credentials, so the login that extends it must get newer ones.
	early := func(o *aws.CredentialsCacheOptions) { o.ExpiryWindow = 5 * time.Minute }
	cfg, err := awsconfig.LoadDefaultConfig(context.Background(),
		awsconfig.WithHTTPClient(awshttp.NewBuildableClient().WithTimeout(iamTry)),
		awsconfig.WithSharedConfigProfile(jaas["awsProfileName"]), awsconfig.WithCredentialsCacheOptions(early),
		awsconfig.WithRegion(jaas["awsStsRegion"]), awsconfig.WithDefaultRegion("us-east-1"))
	if err != nil || jaas["awsRoleArn"] == "" {
		return cfg.Credentials, err
	}
	client := sts.NewFromConfig(cfg)
	role := stscreds.NewAssumeRoleProvider(client, jaas["awsRoleArn"], func(o *stscreds.AssumeRoleOptions) {
		// MSK refuses a new login on a connection if the session's name has changed.
		o.RoleSessionName, o.Duration = def(jaas["awsRoleSessionName"], "weir"), time.Hour
		if id := jaas["awsRoleExternalId"]; id != "" {
			o.ExternalID = &id
		}
	})
	return aws.NewCredentialsCache(role, early), nil
}
