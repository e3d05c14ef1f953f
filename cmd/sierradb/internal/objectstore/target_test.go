package objectstore

import "testing"

func TestParse(t *testing.T) {
	t.Setenv("HOME", "/srv/ops")
	for text, want := range map[string]string{
		"/mnt/archive/":                   "/mnt/archive",
		"~/archive":                       "/srv/ops/archive",
		"/mnt/pool@daily":                 "/mnt/pool@daily",
		"s3://events":                     "s3://events",
		` "S3://events//prod/db/"` + "\r": "s3://events/prod/db",

		"s3://events/p?region=r&endpoint=host:9000":         "s3://events/p?endpoint=https://host:9000&region=r",
		"s3://events?endpoint=https%3A%2F%2Fhost%2F&role=1": "s3://events?endpoint=https://host&role=true",
		"s3://events?sse=aes256&list=V1&addressing=host":    "s3://events?addressing=host&list=v1&sse=AES256",
		"s3://events?kms_key=arn:aws:kms:r:1:key/a-b":       "s3://events?kms_key=arn:aws:kms:r:1:key/a-b",
		"s3://events?endpoint=http://localhost:1":           "s3://events?endpoint=http://localhost:1",
		"s3://events?endpoint=http://[::1]:1":               "s3://events?endpoint=http://[::1]:1",
		"s3://events/a b?endpoint=http://host&allow_http=1": "s3://events/a%20b?endpoint=http://host&allow_http=true",
	} {
		target, err := Parse(text)
		again, _ := Parse(target.String())
		if err != nil || target.String() != want || again != target {
			t.Errorf("%q is read as %q, expected %q: %v", text, target, want, err)
		}
		if parent, name := target.Join("x/").Split(); parent != target || name != "x" {
			t.Errorf("%q with x is split into %q and %q", text, parent, name)
		}
	}
}

func TestParse_Refuses(t *testing.T) {
	const keys = testID + ":" + testSecret
	for text, want := range map[string]string{
		"s3://" + keys + "@events":                       "no keys",
		"s3://" + keys + "/more@events":                  "no keys",
		keys + "@events/prod":                            "no keys",
		"s3://events?endpoint=https://" + keys + "@host": "no keys",
		"s3://events?endpoint=" + keys + "%40host":       "no keys",
		"s3://events?AccessKeyId=" + testID:              "no keys",
		"s3://events?id=" + testID:                       "unknown option",
		"s3://events?" + testSecret:                      "unknown option",
		"s3://events?endpoint=" + keys:                   "the endpoint must be",
		"s3://events?role=" + testSecret:                 "true or false",
		"s3://" + keys + "/events":                       "has the form",
		"s3://events#" + testSecret:                      "has the form",
		"s3://events/p&endpoint=https://host":            "follows a ?",
		"s3:/events":                                     "name of a bucket",
		"https://host/events":                            "has the form",
		"events/prod?region=r":                           "has the form",
		"s3://host:9000/events":                          "?endpoint=",
		"s3:///events":                                   "name of a bucket",
		"s3://events?endpoint=https://host/events":       "without a bucket",
		"s3://events?allow_http=true/dir":                "a directory belongs before the ?",
		"s3://events?endpoint=http://host":               "allow_http=true",
		"s3://events?endpoint=http://127.0.0.1.example":  "allow_http=true",
		"s3://events?region=r?endpoint=https://host":     "follow an &",
		"s3://events?region=r;endpoint=https://host":     "joined by &",
		"s3://events?sse=" + testSecret:                  "AES256 or aws:kms",
		"s3://events?list=3":                             "v1 or v2",
		"s3://events?addressing=":                        "host or path",
		"s3://events?kms_key=":                           "the id, the ARN or the alias",
		"s3://events?kms_key=k&sse=AES256":               "needs sse=aws:kms",
		"s3://events?kms_key=k&secret_key=" + testSecret: "no keys",
		"s3://events?region=r&region=s":                  "twice",
	} {
		_, err := Parse(text)
		expectError(t, err, want)
	}
}
