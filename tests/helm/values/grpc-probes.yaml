grpcProbes: true
console: {enabled: true}
