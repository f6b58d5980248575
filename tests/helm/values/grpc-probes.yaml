grpcProbes: true
