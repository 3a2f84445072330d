/** The key broker's address in `witan generate`. */
import { expect, it } from 'vitest';
import { keyBrokerEndpoint, keyBrokerWarnings } from '../../src/reference-values/key-broker.ts';

it('takes the address from the option, else from the reference values', () => {
  const values = { keyBrokerEndpoint: 'a.svc:7072' };
  expect(keyBrokerEndpoint({}, values)).toBe('a.svc:7072');
  expect(keyBrokerEndpoint({ keyBroker: 'b.svc:1' }, values)).toBe('b.svc:1');
});

it.each(['a.svc', '10.0.0.1:7072', '[::1]:7072', '*.a.svc:7072', 'https://a.svc:7072', 'a":1'])(
  'refuses the address %s',
  (keyBroker) => {
    expect(() => keyBrokerEndpoint({ keyBroker }, {})).toThrow(
      expect.objectContaining({ code: 'CLI_USAGE' }),
    );
  },
);

it('warns about a name that a public CA can certify (I13)', () => {
  const names = ['a.b.svc', 'a.b.svc.cluster.local', 'localhost', 'a.svc.example.com'];
  expect(names.map((dnsName) => keyBrokerWarnings({ dnsName }).length)).toEqual([0, 0, 0, 1]);
});
