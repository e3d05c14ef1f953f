package e2e

import "time"

const (
	SiteInterval = time.Second
	// ClocksApart is more than the ticks of two nodes on one machine differ by.
	ClocksApart = 100 * time.Millisecond
)

// S3Secret is the secret key of all users of the S3 server. No output may have it.
const S3Secret = "a-secret-that-nobody-may-see"

// WithKeys is a wrapper for LaunchIn that gives a process the keys of a user, and no others.
func WithKeys(user, secret string) []string {
	return []string{"env", "AWS_ACCESS_KEY_ID=" + user, "AWS_SECRET_ACCESS_KEY=" + secret, "AWS_SESSION_TOKEN=",
		"AWS_CA_BUNDLE="}
}

// S3URL is a value of backup.to.
func S3URL(addr, prefix string) string {
	return "s3://" + prefix + "?endpoint=http://" + addr + "&region=here"
}
