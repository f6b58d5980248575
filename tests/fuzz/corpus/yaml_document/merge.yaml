x-a: &a {p: [1, ~], flag: Yes}
b: {<<: [*a, {q: "r"}]}
