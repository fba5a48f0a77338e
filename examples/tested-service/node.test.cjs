/** Run it: `node --test node.test.cjs` */
const { test } = require('node:test')

require('./scenarios.cjs')(test)
