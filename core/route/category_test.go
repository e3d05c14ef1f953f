package route

import "testing"

func TestCategoryOf(t *testing.T) {
	for id, want := range map[string]string{
		"": "", "order": "", "order-1-2": "order-", "-1": "-", "{a}b-1": "{a}", "}-": "}", "{a-b}": "{a-", "{a}}": "{a}",
	} {
		if got := CategoryOf(id); got != want {
			t.Errorf("the category of %q is %q, want %q", id, got, want)
		}
	}
}
